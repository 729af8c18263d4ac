# Uploads, downloads and port forwarding with clients other than kubectl. Needs root, Java and Maven.
# shellcheck shell=bash disable=SC2154 # The script that sources it sets the variables.
python=$cache/streams/python jars=$cache/streams/jars
if [ ! -d "$python" ]; then
    python3 -m pip install --quiet --no-warn-conflicts --target "$python" 'kubernetes==37.*' 'kr8s==0.20.*' 'ansible-core==2.22.*'
    # The package has a hundred collections, of which one is needed.
    python3 -m pip download --quiet --no-deps --dest "$work" 'ansible==15.*'
    python3 - "$work"/ansible-*.whl "$python" <<'PYTHON'
import sys, zipfile
wheel = zipfile.ZipFile(sys.argv[1])
wheel.extractall(sys.argv[2], [name for name in wheel.namelist() if name.startswith("ansible_collections/kubernetes/")])
PYTHON
fi
[ -d "$jars" ] || mvn --quiet --file streams/pom.xml dependency:copy-dependencies -DoutputDirectory="$jars"

runtime=containers up
# On the host's network, so that port forwarding leads to the trial's own server.
eventually kubectl run box --image=coracle/hello:1 \
    --overrides '{"spec": {"hostNetwork": true, "terminationGracePeriodSeconds": 0}}' --command -- sleep 3600
kubectl wait --for=condition=Ready pod/box --timeout 2m
CLASSPATH="$jars/*" PYTHONPATH=$python python3 -B streams/trials.py "$work"

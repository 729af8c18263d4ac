# The test `cri` under systemd, which makes the containers' cgroups.
driver=systemd
. /guest/tests/trials/network/guest/cri.sh

# The official Python client.
[ -d "$cache/python" ] || python3 -m pip install --quiet --no-warn-conflicts --target "$cache/python" 'kubernetes==37.*'
up
PYTHONPATH=$cache/python python3 python_client.py

# The table of who reaches whom on three hosts, over the back end wireguard.
modprobe wireguard
CORACLE=/guest/bin/coracle TIMEOUT=600 python3 /guest/tests/trials/network/run wireguard

run '-initca'
openssl verify -CAfile ca.pem -purpose sslserver -verify_hostname example.net server.pem
run 'make.sh'
openssl verify -CAfile pki/ca.pem -verify_ip 10.0.0.3 pki/c-peer.pem

# The server gets a CA of its own, for the name `ca.example`.
rm ./*.pem ./*.csr
coracle certs gencert -initca examples/etcd-pki/ca-csr.json | coracle certs json -bare ca
echo '{"CN": "ca.example", "hosts": ["ca.example"]}' >server.json
echo '{"signing": {"default": {"expiry": "1h", "usages": ["signing", "server auth", "client auth", "ocsp signing"]}}}' >config.json
for name in server client ocsp; do
    coracle certs gencert -ca ca.pem -ca-key ca-key.pem -config config.json server.json | coracle certs json -bare "$name"
done
sample '"driver"' >db.json
serve serve 8888
run 'certs serve'
mkdir client
cp ca.pem client*.pem server.json client
cd client
run '-remote'
cd ..
stop
cp client/server.pem .
serve ocspserve 888
run 'certs revoke'
prints 'server.pem: revoked' 'openssl ocsp -CAfile ca.pem -issuer ca.pem -cert server.pem -url http://127.0.0.1:8888'

run '-initca'
openssl verify -CAfile ca.pem -purpose sslserver -verify_hostname example.net server.pem
run 'make.sh'
openssl verify -CAfile pki/ca.pem -verify_ip 10.0.0.3 pki/c-peer.pem

# Informers of client-go, and an operator built with controller-runtime.
up
go -C operator test -count=1 -vet=off -v .

# Definitions of over 500 KB, from the repositories of three operators: install, explain, validate.
up

# define OWNER/NAME TAG FILE: the repository is cloned unless CACHE has it.
define() {
    local file=$work/definition.yaml
    [ -d "$cache/$1" ] || git clone -q --bare --depth 1 --branch "$2" "https://github.com/$1" "$cache/$1"
    git -C "$cache/$1" show "HEAD:$3" > "$file"
    [ "$(wc -c < "$file")" -gt 500000 ] || fail "$file is small"
    kubectl apply --server-side -f "$file"
    kubectl wait --for condition=Established -f "$file"
}
# create SPEC: prints the spec that an object of $type would get.
create() {
    printf -- '---\n{%s, metadata: {name: a}, spec: {%s}}' "$type" "$1" |
        kubectl create --dry-run=server -o 'jsonpath={.spec}' -f -
}

define prometheus-operator/prometheus-operator v0.95.2 \
    example/prometheus-operator-crd/monitoring.coreos.com_prometheuses.yaml
type='apiVersion: monitoring.coreos.com/v1, kind: Prometheus'
contains consecutive "$(kubectl explain prometheus.spec.scrapeInterval)"
contains '"scrapeInterval":"30s"' "$(create 'replicas: 2')"
refused 'spec.scrapeInterval in body should match' create 'scrapeInterval: soon'

define cloudnative-pg/cloudnative-pg v1.30.2 config/crd/bases/postgresql.cnpg.io_poolers.yaml
type='apiVersion: postgresql.cnpg.io/v1, kind: Pooler'
contains transaction "$(kubectl explain pooler.spec.pgbouncer.poolMode)"
contains '"poolMode":"session"' "$(create 'cluster: {name: a}, pgbouncer: {}')"
refused 'spec.cluster: Required value' create 'pgbouncer: {}'

define kubernetes-sigs/gateway-api v1.7.1 config/crd/experimental/gateway.networking.k8s.io_httproutes.yaml
type='apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute'
contains requestRedirect "$(kubectl explain httproute --recursive)"
contains PathPrefix "$(create 'rules: [{backendRefs: [{name: a, port: 80}]}]')"
refused 'Must have port for Service reference' create 'rules: [{backendRefs: [{name: a}]}]'

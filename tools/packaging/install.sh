#!/bin/sh
# Installs Coracle from the files of a release. All work is in `main`, which the last line calls, so that a download
# of this script that is cut short does nothing.
set -eu

# True in a release's install-k3s.sh, which always installs a service, as k3s's script does.
always_service=false
# The address at which this release is published, if its builder has named one.
release_url=''
# The lines in which k3s.yaml differs from the administrator's kubeconfig.
naming='^#|name: |cluster: |user: |^current-context: '

usage() {
    cat <<'END'
Usage: sh install.sh [--dir DIR] [BASE] [server|agent] [FLAG]...

Installs the program `coracle` for this machine, after it has verified its checksum.

  BASE       URL or directory with the files of a release: SHA256SUMS and coracle-*.tar.gz
             [default: $CORACLE_RELEASE_URL, else the address that the release was built with]
  --dir DIR  Directory for the program [default: /usr/local/bin for root, else ~/.local/bin]

With a role or flags, or with k3s's variables or config.yaml on a new host, it also installs a service that has k3s's
settings, defaults and commands. install-k3s.sh always does.
END
}

fail() {
    printf 'error: %s\n' "$1" >&2
    exit 1
}

misuse() {
    printf 'error: %s\n\n' "$1" >&2
    usage >&2
    exit 2
}

has() { command -v "$1" >/dev/null 2>&1; }

# Sets `further` to the number of the last arguments, which are those of a service.
read_arguments() {
    base='' directory=${INSTALL_K3S_BIN_DIR:-}
    while [ $# -gt 0 ]; do
        case $1 in
            -h | --help) usage && exit ;;
            --dir | --dir=)
                if [ "$1" = --dir= ] || [ -z "${2:-}" ]; then misuse "--dir needs a directory"; fi
                directory=$2
                shift
                ;;
            --dir=*) directory=${1#--dir=} ;;
            -* | server | agent) break ;;
            *)
                [ -z "$base" ] || misuse "there is one BASE, so leave out $1"
                base=$1
                ;;
        esac
        shift
    done
    further=$#
    base=${base:-${CORACLE_RELEASE_URL:-$release_url}}
    [ -n "$base" ] ||
        misuse "this script does not know the place of the release's files; name it first, or in CORACLE_RELEASE_URL"
    base=${base%/}
    if [ -z "$directory" ] && [ "$(id -u)" = 0 ]; then
        directory=/usr/local/bin
    elif [ -z "$directory" ]; then
        [ -n "${HOME:-}" ] || misuse "HOME is not set, so name a directory with --dir"
        directory=$HOME/.local/bin
    fi
    case $directory in /*) ;; *) directory=$PWD/$directory ;; esac
    directory=${directory%/}
}

# Sets `architecture` as the names of the files have it.
examine_host() {
    [ "$(uname -s)" = Linux ] || fail "Coracle runs on Linux, not on $(uname -s); use a virtual machine"
    case $(uname -m) in
        x86_64 | amd64) architecture=amd64 ;;
        aarch64 | arm64) architecture=arm64 ;;
        *) fail "releases are for x86-64 and arm64, not for $(uname -m); build Coracle from its source" ;;
    esac
    for tool in sha256sum tar gzip mktemp; do
        has "$tool" || fail "this needs the program $tool; install it first"
    done
    case $base in
        http://* | https://*) has curl || has wget || fail "this needs curl or wget; install one first" ;;
        *) [ -d "$base" ] || misuse "$base is neither a directory nor a URL with http:// or https://" ;;
    esac
    case $base/ in
        http://localhost[:/]* | http://127.0.0.1[:/]*) ;;
        http://*) echo "warning: without https, whoever can change the download can change its checksum too" >&2 ;;
    esac
}

# Copies one file of the release into the scratch directory.
fetch() {
    case $base in
        http://* | https://*)
            if has curl; then
                curl --fail --silent --show-error --location --proto-redir "=https,${base%%:*}" \
                    --connect-timeout 30 --speed-limit 1 --speed-time 60 --output "$scratch/$1" "$base/$1"
            else
                wget -q -O "$scratch/$1" "$base/$1"
            fi
            ;;
        *) cp -- "$base/$1" "$scratch/$1" ;;
    esac || fail "cannot get $base/$1; nothing is installed"
}

# Sets `archive` and `expected` by the list of checksums. A static program comes before one that needs glibc.
choose_archive() {
    for linkage in '' -glibc; do
        pattern="^[0-9a-f]{64} [ *]coracle-[0-9][0-9A-Za-z.+-]*-linux-$architecture$linkage\\.tar\\.gz\$"
        case $(grep -c -E "$pattern" "$scratch/SHA256SUMS") in
            0) continue ;;
            1) line=$(grep -E "$pattern" "$scratch/SHA256SUMS") ;;
            *) fail "$base/SHA256SUMS lists several archives for $architecture; name the place of one release" ;;
        esac
        expected=${line%% *} archive=coracle-${line#*coracle-}
        return
    done
    fail "$base/SHA256SUMS lists no archive for $architecture; nothing is installed"
}

verify() {
    actual=$(sha256sum <"$scratch/$archive")
    [ "${actual%% *}" = "$expected" ] ||
        fail "$base/$archive has the checksum ${actual%% *}, not $expected; nothing is installed"
}

# The new file lies beside the old one until it has run, and a rename replaces that even while a cluster runs from it.
put_in_place() {
    # mv would put the program into it.
    [ ! -d "$target" ] || fail "$target is a directory; choose another place with --dir"
    if ! mkdir -p "$directory" || ! stage=$(mktemp -d "$directory/.coracle.XXXXXX"); then
        fail "cannot write to $directory; use sudo, or choose another with --dir"
    fi
    tar -xzOf "$scratch/$archive" coracle >"$stage/coracle" || fail "cannot unpack $archive into $directory"
    # A link or a directory unpacks to nothing, and the shell would run an empty file with success.
    [ -s "$stage/coracle" ] || fail "the coracle in $archive is not a program; nothing is installed"
    chmod 755 "$stage/coracle"
    version=$("$stage/coracle" --version </dev/null) ||
        fail "the program of $archive does not run in $directory; nothing is installed"
    case $version in
    "coracle "*) ;;
    *) fail "the program of $archive does not report a version of coracle; nothing is installed" ;;
    esac
    sync "$stage/coracle"
    mv -f "$stage/coracle" "$target"
}

advise() {
    echo "installed $version as $target"
    found=$(command -v coracle || true)
    program=$target
    if [ "$found" = "$target" ] || [ "$(readlink -f "${found:-/}")" = "$(readlink -f "$target")" ]; then
        program=coracle
    elif [ -n "$found" ]; then
        echo "note: $found comes first in your PATH; remove it, or run: export PATH=\"$directory:\$PATH\""
    else
        echo "note: your PATH lacks $directory; add this to your shell's profile: export PATH=\"$directory:\$PATH\""
    fi
}

# Under this name the program runs another kubectl if PATH has one by then, and else fetches the official one.
offer_kubectl() {
    ! has kubectl && [ ! -e "$directory/kubectl" ] && [ ! -L "$directory/kubectl" ] || return 0
    if [ "${INSTALL_K3S_SYMLINK:-}" != skip ] && ln -s coracle "$directory/kubectl" 2>/dev/null; then
        echo "installed $directory/kubectl, which fetches and runs the official kubectl"
    else
        echo "note: your PATH has no kubectl; \`$program kubectl\` fetches and runs the official one"
    fi
}

# Unless the host has a kubectl, has the program fetch and verify one for all users, while the installer's proxy or
# mirror is set. The lines after k3s's often run as another user.
fetch_kubectl() {
    [ "$(id -u)" = 0 ] || return 0
    case ${INSTALL_K3S_SKIP_DOWNLOAD:-} in true | binary) return 0 ;; esac
    if ! XDG_CACHE_HOME=/var/cache "$target" kubectl version --client </dev/null >/dev/null; then
        echo "warning: this host has no kubectl yet; each use of it tries the download again" >&2
    elif [ -d /var/cache/coracle/kubectl ]; then
        chmod 755 /var/cache/coracle /var/cache/coracle/kubectl /var/cache/coracle/kubectl/*/
    fi
}

# Warns of each variable whose name matches the first pattern and not the second.
warn_of_variables() {
    for name in $(env | sed -n 's/^\([A-Za-z0-9_]*\)=..*/\1/p' | grep -E "$1" | grep -v -E "$2"); do
        echo "warning: $name $3" >&2
    done
}

# True if k3s itself has its name on this host.
has_k3s() {
    for file in "$directory/k3s" "$(command -v k3s || true)"; do
        [ ! -e "$file" ] || "$file" --version </dev/null 2>/dev/null | grep -q -i coracle || return 0
    done
    has_k3s_service
}

has_k3s_service() {
    for file in /etc /usr/local/lib /usr/lib /lib; do
        ! grep -q -s '^ExecStart=[^ ]*/k3s\( \|$\)' "$file"/systemd/system/k3s*.service || return 0
    done
    return 1
}

# True if a line without a role is meant as k3s's. Beside a cluster, it is meant for an import or an upgrade.
implies_service() {
    [ -z "${INSTALL_K3S_EXEC:-}${K3S_URL:-}" ] && ! $always_service || return 0
    [ -e "$config" ] || [ -d "$config.d" ] || env | grep -q -E '^(INSTALL_)?K3S_[A-Z0-9_]*=.' || return 1
    for file in /etc/systemd/system/coracle-*.service /var/lib/coracle/*.kubeconfig /var/lib/rancher/k3s/agent/*.crt; do
        [ ! -e "$file" ] || return 1
    done
    ! has_k3s || return 1
    # Another user fails later for lack of root, unless only the host's file speaks for a service.
    [ "$(id -u)" = 0 ] || env | grep -q '^INSTALL_K3S_'
}

quoted() { printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"; }

# Writes the standard input as a script beside the program, unless another's script has that name.
write_script() {
    mark="# Written by Coracle's install script."
    if [ -e "$directory/$1" ] && ! grep -q -x -F "$mark" "$directory/$1"; then
        echo "warning: $directory/$1 is not Coracle's, and stays; do not run it" >&2
        return
    fi
    {
        printf '#!/bin/sh\n%s\nset -eu\n' "$mark"
        printf '%s=%s\n' bin "$(quoted "$directory")" role "$role" data "$(quoted "$data")" config "$(quoted "$config")" \
            unit "$unit" mount "$(quoted "$mount")" second_name "$second_name" kubeconfig "$(quoted "$kubeconfig")" \
            naming "$(quoted "$naming")"
        cat <<'END'
[ "$(id -u)" = 0 ] || exec sudo sh "$0" "$@"
END
        cat
    } >"$directory/$1"
    chmod 755 "$directory/$1"
}

write_scripts() {
    write_script k3s-killall.sh <<'END'
systemctl stop "coracle-$role"
[ ! -d "$data" ] || "$bin/coracle" clean --now --data-dir "$data"
END
    write_script "$k3s_unit-uninstall.sh" <<'END'
case $* in '' | --force) ;; *) echo "Usage: $0 [--force]" >&2 && exit 2 ;; esac
force=$*
doubt() {
    [ -z "$force" ] || { echo "warning: $1" >&2 && return; }
    echo "error: $1; $0 --force deletes $data anyway" >&2
    exit 1
}
grep -q -s -x -F "$mount" "$unit" || doubt "coracle-$role no longer runs in $data, which may have another cluster now"
"$bin/coracle" reset phase remove-etcd-member --force --data-dir "$data" ||
    doubt "this host has not left its cluster; if other servers go on, run \`coracle server rm\` on one"
"$bin/coracle" uninstall "$role"
for copy in "$kubeconfig" /etc/rancher/k3s/k3s.yaml; do
    own=$(grep -s -v -E "$naming" "$data/admin.kubeconfig") || break
    [ "$(grep -s -v -E "$naming" "$copy")" != "$own" ] || rm -f "$copy"
done
[ ! -d "$data" ] || "$bin/coracle" clean --now --data-dir "$data"
"$bin/coracle" reset --force --skip-phases remove-etcd-member --data-dir "$data"
for link in "$second_name" "$bin/k3s"; do
    case $(readlink "$link") in coracle | */coracle-*.service) rm -f "$link" ;; esac
done
! grep -q -s Coracle "$bin/k3s-killall.sh" || rm -f "$bin/k3s-killall.sh"
rm -f "$config.d/zz-install.yaml" "$unit.d/k3s.conf" "$0"
systemctl daemon-reload
echo "the cluster's data is deleted; $bin/coracle, the backups, your own settings and manifests, and what is named above stay"
END
}

# Lets the service read k3s's files of variables, and log under k3s's name too: `journalctl -u` also selects root's
# messages about a unit. Drop-ins of k3s.service apply through the alias.
write_drop_in() {
    mkdir -p "$unit.d"
    {
        printf '[Service]\nLogExtraFields=OBJECT_SYSTEMD_UNIT=%s.service\n' "$k3s_unit"
        printf 'EnvironmentFile=-/etc/%s\n' "default/$k3s_unit" "sysconfig/$k3s_unit" "systemd/system/$k3s_unit.service.env"
    } >"$unit.d/k3s.conf"
}

# Gives the service and the program the names by which scripts know k3s's.
offer_names() {
    grep -q -s -F -- "$config" "$unit" || return 0
    if has_k3s; then
        echo "warning: k3s is installed too, so the command and the service of that name are not Coracle's" >&2
        return
    fi
    write_drop_in
    # systemctl refuses to enable an alias that lies in /etc, and deletes it with `disable`.
    second_name=/usr/local/lib/systemd/system/$k3s_unit.service
    if [ -e "$second_name" ] || { mkdir -p "${second_name%/*}" && ln -s -f "$unit" "$second_name"; }; then
        systemctl daemon-reload
        echo "systemctl also knows the service as $k3s_unit; its file is $unit, and flags can also go into $config"
    else
        echo "warning: systemctl knows the service only as coracle-$role" >&2
    fi
    if [ ! -w "$directory" ]; then
        echo "warning: $directory is read-only, so it gets neither the command k3s nor its scripts" >&2
        return
    fi
    mount=$(grep '^RequiresMountsFor=' "$unit" | head -n 1)
    data=$(printf '%s\n' "${mount#*=}" | sed 's/^"\(.*\)"$/\1/; s/%%/%/g')
    ln -s -f coracle "$directory/k3s"
    write_scripts
    echo "$directory/k3s, k3s-killall.sh and $k3s_unit-uninstall.sh act on Coracle"
    offer_kubeconfig
}

# k3s's kubectl needs no KUBECONFIG. A link would not do, because scripts copy k3s.yaml to this place.
# The server fills the placeholder, and keeps an unchanged copy up to date.
offer_kubeconfig() {
    [ "$role" = server ] && [ ! -e "$kubeconfig" ] && [ ! -L "$kubeconfig" ] || return 0
    mkdir -p "${kubeconfig%/*}" || return 0
    original=/etc/rancher/k3s/k3s.yaml
    if ! own=$(grep -s -v -E "$naming" "$data/admin.kubeconfig") ||
        [ "$(grep -s -v -E "$naming" "$original")" != "$own" ]; then
        original=$data/admin.kubeconfig
    fi
    (
        umask 077
        { cat "$original" 2>/dev/null || echo "# Coracle's server fills this file."; } >"$kubeconfig"
    )
}

# Prints the Kubernetes of the k3s that is asked for, if the program can be that and no setting chooses one.
wanted_minor() {
    minor=$(printf '%s\n' "${INSTALL_K3S_VERSION:-${INSTALL_K3S_CHANNEL:-}}" | sed -n 's/^v\(1\.[0-9]*\).*/\1/p')
    [ -n "$minor" ] || return 1
    case $* in *kubernetes-version* | *emulated-version*) return 1 ;; esac
    ! grep -q -r -s -E '^[^#]*(kubernetes|emulated)-version' "$config" "$config.d" || return 1
    # A cluster cannot go back, and without its flag it would go on to the newest version.
    if [ -e "$unit" ]; then
        former=$(sed -n 's/.*--kubernetes-version[= ]v*1\.\([0-9]*\).*/\1/p' "$unit")
        [ -n "$former" ] || return 1
        if [ "$former" -gt "${minor#1.}" ]; then
            echo "warning: the cluster cannot go back to Kubernetes $minor" >&2
            minor=1.$former
        fi
    fi
    "$target" server --kubernetes-version "$minor" --help </dev/null >/dev/null 2>&1 && echo "$minor"
}

# Installs the service that k3s's script would. Secrets go into a drop-in, since all users can read a unit, and so
# does k3s's data directory, within which Coracle has its own.
install_service() {
    role=server
    [ -z "${K3S_URL:-}" ] || role=agent
    case ${1:-} in server | agent) role=$1 && shift ;; esac
    # `sudo -E` keeps another user's HOME.
    kubeconfig=~root/.kube/config
    [ "$(stat -c %u "${HOME:-}" 2>/dev/null)" != 0 ] || kubeconfig=$HOME/.kube/config
    [ -z "${K3S_AGENT_TOKEN:-}" ] || set -- "--agent-token=$K3S_AGENT_TOKEN" "$@"
    [ -z "${K3S_DATASTORE_ENDPOINT:-}" ] || set -- "--datastore-endpoint=$K3S_DATASTORE_ENDPOINT" "$@"
    pending=''
    for word; do
        shift
        word=$pending$word pending=''
        case ${word%%=*} in
            -c | --config) key=config ;;
            -d) key='data-dir' ;;
            --data-dir | --agent-token | --datastore-endpoint | --etcd-s3-access-key | --etcd-s3-secret-key)
                key=${word%%=*} && key=${key#--}
                ;;
            *) set -- "$@" "$word" && continue ;;
        esac
        case $key:$word in
            config:*=*) config=${word#*=} ;;
            *=*) printf "%s: '%s'\n" "$key" "$(printf %s "${word#*=}" | sed "s/'/''/g")" >>"$scratch/keys" ;;
            *) pending=$word= ;;
        esac
    done
    [ -z "$pending" ] || misuse "${pending%=} needs a value"
    unit=/etc/systemd/system/coracle-$role.service
    taken='EXEC|SYMLINK|BIN_DIR|BIN_DIR_READ_ONLY|SKIP_DOWNLOAD|SKIP_START|SKIP_ENABLE'
    if [ "$role" = server ] && minor=$(wanted_minor "$@"); then
        set -- "$@" "--kubernetes-version=$minor"
        taken="$taken|VERSION|CHANNEL"
        echo "note: the server is Kubernetes $minor"
    fi
    warn_of_variables '^INSTALL_K3S_' "_($taken)\$" "has no effect here"
    warn_of_variables '^(AWS_|CONTAINERD_|(HTTPS?|NO)_PROXY|(https?|no)_proxy)' '^$' \
        "does not reach the service; put it into /etc/coracle/$role.env"
    if [ "$role" = server ]; then
        set -- "$@" --k3s-parts=traefik-if-available
        echo "note: no traefik.yaml is written; Traefik takes its values from a HelmChartConfig kube-system/traefik"
        case ${INSTALL_K3S_VERSION:-${INSTALL_K3S_CHANNEL:-}} in
            v1.2[0-9]* | v1.3[01]*)
                set -- "$@" --k3s-parts=traefik-v2-kinds
                echo "note: as in that version of k3s, Traefik also takes objects of traefik.containo.us"
                ;;
        esac
    fi
    set -- "$role" --config "$config" "$@"
    if [ "${INSTALL_K3S_SKIP_START:-}" = true ] || [ "${INSTALL_K3S_SKIP_ENABLE:-}" = true ]; then
        set -- --no-start "$@"
    fi
    [ -z "${INSTALL_K3S_BIN_DIR:-}" ] || set -- --in-place "$@"
    mkdir -p "$config.d" || fail "cannot create $config.d; a service needs root"
    if [ -e "$scratch/keys" ]; then
        if [ "$config" = /etc/rancher/k3s/config.yaml ] && has_k3s_service; then
            fail "k3s's service would read these flags from $config.d too; name another file with --config"
        fi
        chmod 600 "$scratch/keys"
        mv -f "$scratch/keys" "$config.d/zz-install.yaml"
    fi
    [ ! -e "$config.d/zz-install.yaml" ] || echo "note: some flags are kept in $config.d/zz-install.yaml"
    set +f
    k3s_unit=k3s
    [ "$role" = server ] || k3s_unit=k3s-agent
    # A host with k3s's usual places needs the variables at its first start. Any other gets them with the names.
    [ "$config" != /etc/rancher/k3s/config.yaml ] || has_k3s || write_drop_in
    "$target" install "$@" </dev/null || {
        status=$?
        [ -e "$unit" ] || rm -f "$unit.d/k3s.conf"
        exit $status
    }
    [ "${INSTALL_K3S_SKIP_ENABLE:-}" != true ] || systemctl disable "coracle-$role"
    offer_names
    [ "$role" != server ] || fetch_kubectl
}

get_program() {
    case ${INSTALL_K3S_SKIP_DOWNLOAD:-}:${INSTALL_K3S_BIN_DIR_READ_ONLY:-} in
        true:* | binary:* | *:true)
            version=$("$target" --version </dev/null 2>/dev/null) && return
            echo "warning: the download is not skipped, because there is no program at $target" >&2
            ;;
    esac
    fetch SHA256SUMS
    choose_archive
    fetch "$archive"
    verify
    put_in_place
}

main() {
    read_arguments "$@"
    examine_host
    umask 022
    stage='' scratch=$(mktemp -d)
    trap 'rm -rf "$scratch" ${stage:+"$stage"}' EXIT
    trap 'exit 1' HUP INT TERM
    target=$directory/coracle
    config=${K3S_CONFIG_FILE:-/etc/rancher/k3s/config.yaml}
    get_program
    advise
    offer_kubectl
    shift $(($# - further))
    if [ $# = 0 ] && ! implies_service; then
        warn_of_variables '^(INSTALL_)?K3S_' '_BIN_DIR$' "is not used; for a service, add the word server or agent"
        printf '\nStart a cluster with:\n  %s up -d\n' "$program"
        return
    fi
    set -f
    # As in k3s's script, the variable's words come first, and may be quoted.
    words=$(printf %s "${INSTALL_K3S_EXEC:-}" | xargs printf '%s\n') || fail "cannot split INSTALL_K3S_EXEC into words"
    IFS='
'
    # shellcheck disable=SC2086
    install_service $words "$@"
}

{ main "$@"; }

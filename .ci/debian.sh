# shellcheck shell=bash
# Packages of Debian or Ubuntu, downloaded and unpacked without root. No script of a package runs. Sourced by .ci/tools.
: "${tools:?}" "${scratch:?}"

# apt with the host's sources, keys and proxies, but with its own state and without the host's hooks.
private_apt() {
    apt-get -qq --config-file "$scratch/apt/config" "$@"
}

update_lists() {
    mkdir -p "$scratch"/apt/{lists,archives}/partial
    cat >"$scratch/apt/config" <<END
#clear APT::Update;
#clear APT::Install;
#clear AptCli::Hooks;
#clear DPkg;
Dir::State::lists "$scratch/apt/lists";
Dir::State::extended_states "$scratch/apt/extended_states";
Dir::Cache "$scratch/apt";
Dir::Cache::archives "$scratch/apt/archives";
Dir::Log "$scratch/apt";
Debug::NoLocking "true";
APT::Sandbox::User "$(id -un)";
Acquire::Languages "none";
Acquire::Retries "3";
END
    private_apt update || echo "tools: continuing with the package lists that could be read" >&2
}

# unpack TREE PACKAGE...: the packages, and those of their dependencies that the host lacks.
unpack() {
    local tree=$1 directory archive
    shift
    command -v apt-get >/dev/null || fail "this host has no apt: install its equivalent of $*"
    echo "unpacking into the cache: $*"
    [ -d "$scratch/apt" ] || update_lists
    private_apt install --download-only --reinstall --no-install-recommends "$@"
    for directory in bin sbin lib; do
        mkdir -p "$tree/usr/$directory"
        ln -sfT "usr/$directory" "$tree/$directory"
    done
    # An update of the C library would not match the host's loader.
    rm -f "$scratch"/apt/archives/libc6_*.deb
    for archive in "$scratch"/apt/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$archive" |
            tar -x -C "$tree" --keep-directory-symlink --no-same-owner --no-same-permissions \
                --exclude=./usr/share/{doc,man,locale}
        rm "$archive"
    done
}

# wrap SCRIPT PROGRAM NAME=VALUE...: a script that runs a program with these variables.
wrap() {
    local script=$1 program=$2
    shift 2
    printf '#!/bin/sh\nexport %s\nexec %s "$@"\n' "${*@Q}" "${program@Q}" | install -D /dev/stdin "$script"
}

libraries_of() {
    echo "$1/usr/lib/$(cc -print-multiarch)"
}

# need_packages PROGRAM=PACKAGE...: the packages of those programs that neither the host nor the cache has.
need_packages() {
    local pair program libraries missing=()
    for pair; do
        program=${pair%=*}
        type -P "$program" >/dev/null || [ -x "$tools/$program" ] || missing+=("${pair#*=}")
    done
    [ ${#missing[@]} != 0 ] || return 0
    if ! command -v apt-get >/dev/null; then
        echo "tools: this host has no apt, and some tests cannot run without: ${missing[*]}" >&2
        return
    fi
    unpack "$tools" "${missing[@]}"
    # The links that update-alternatives would create.
    for program in "$tools"/usr/sbin/ip{,6}tables{,-save,-restore}; do
        [ ! -e "$tools/usr/sbin/xtables-nft-multi" ] || ln -sf xtables-nft-multi "$program"
    done
    libraries=$(libraries_of "$tools")
    for program in "$tools"/usr/{sbin,bin}/*; do
        # These two work only when setuid, which .ci/as-root provides.
        [[ -x $program && $program != */new[ug]idmap ]] || continue
        wrap "$tools/wrappers/${program##*/}" "$program" "LD_LIBRARY_PATH=$libraries" \
            "XTABLES_LIBDIR=$libraries/xtables:$(libraries_of "")/xtables"
    done
}

# The functions with which a script runs its page's commands and checks their results.

# Only a failing test waits this many seconds.
TIMEOUT=120
declare -A results=() ready=() preparations=() values=() unused=()
servers=()

fail() { echo "FAILED: $*" >&2; exit 1; }

# Rules for the commands of the next `run` that contain $1. A rule that matches no command fails the test.
# Repeat the command until it prints $2, since a reader is slower than a script.
expect() { results[$1]=$2 unused[$1]=1; }
# Leave the command running once it has printed $2.
serve() { ready[$1]=${2:-ready in} unused[$1]=1; }
# Evaluate $2 first.
before() { preparations[$1]=$2 unused[$1]=1; }
# Write $2 for $1, which is a placeholder or a path outside the test.
replace() { values[$1]=$2 unused[$1]=1; }

# Waits until the command line $2 succeeds and prints $1.
prints() {
    local output deadline=$((SECONDS + TIMEOUT))
    until output=$(eval "$2" 2>&1) && [[ $output == *"$1"* ]]; do
        ((SECONDS < deadline)) || fail "$2: waited for '$1', got: $output"
        sleep 0.5
    done
}

# Waits until, three times in a row, the command line $2 fails with an error that matches $1 and the control $3 succeeds.
rejected() {
    local output count=0 deadline=$((SECONDS + TIMEOUT))
    while ((count < 3)); do
        if ! output=$(eval "$2" 2>&1) && [[ $output =~ $1 ]] && eval "$3"; then
            count=$((count + 1))
        else
            ((SECONDS < deadline)) || fail "$2: waited for '$1' while '$3' succeeds, got: $output"
            count=0
            sleep 0.5
        fi
    done
    echo "rejected: $output"
}

# Starts the command line $2 in the background, and waits until it prints $1.
start() {
    local log deadline=$((SECONDS + TIMEOUT))
    log=$(mktemp "$HOME/XXXXXX.log")
    eval "exec $2" >"$log" 2>&1 &
    servers=("$!" "${servers[@]}")
    until grep -qF -- "$1" "$log"; do
        kill -0 "${servers[0]}" || fail "$2: exited"
        ((SECONDS < deadline)) || fail "$2: waited for '$1'"
        sleep 0.2
    done
}

# Stops the commands in the background, the latest first.
stop() {
    local server
    for server in "${servers[@]}"; do
        kill "$server" || true
        wait "$server" || true
    done
    servers=()
}

# Continues with the cluster of the shell that the command line $1 opens.
enter() {
    start entered "$1 <<<'printenv KUBECONFIG >entered; echo entered; exec sleep infinity'"
    KUBECONFIG=$(<entered)
    export KUBECONFIG
}

step() {
    local line=$1 key how=(eval)
    echo "+ $line" >&2
    if [[ $line == *' -- bash' ]]; then how=(enter); fi
    for key in "${!unused[@]}"; do
        [[ $1$'\n' == *"$key"* ]] || continue
        unused[$key]=
        eval "${preparations[$key]:-}"
        line=${line//"$key"/"${values[$key]-$key}"}
        if [ "${results[$key]:-}" ]; then how=(prints "${results[$key]}"); fi
        if [ "${ready[$key]:-}" ]; then how=(start "${ready[$key]}"); fi
    done
    "${how[@]}" "$line"
}

# Runs a block command by command. Its standard output is kept for `printed`.
run() {
    local lines next command='' key
    mapfile -t lines <<<"$1"
    cat "$HOME/output"
    for next in "${lines[@]}"; do
        command+=$next
        if [[ $next == *[\\\|] || ($command == *"<<'END'"* && $next != END) ]]; then
            command+=$'\n'
        else
            step "$command"
            command=
        fi
    done >"$HOME/output"
    [ -z "$command" ] || fail "incomplete command: $command"
    for key in "${!unused[@]}"; do
        [ -z "${unused[$key]}" ] || fail "no command contains '$key'"
    done
    results=() ready=() preparations=() values=() unused=()
}

printed() { grep -qF -- "$1" "$HOME/output" || fail "the block did not print '$1'"; }
sample() { printf '%s\n' "$1"; }
needs() { hash "$@"; }

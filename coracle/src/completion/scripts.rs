//! Shell completion scripts.

use clap_complete::{Shell, generate};

/// The first line of clap's function in zsh.
const FUNCTION: &str = "\n_coracle() {\n";

// clap's script for bash has a megabyte, which each new shell would read. bash splits words at `:` and `=`, and replaces
// only the last piece.
const BASH: &str = r#"
_coracle() {
    local line=${COMP_LINE:0:COMP_POINT} words names name typed
    read -ra words <<<"$line"
    [[ $line == *[[:space:]] ]] && words+=("")
    COMPREPLY=()
    if names=$("${words[0]}" __complete "${words[@]:1}" 2>/dev/null); then
        compopt +o default +o bashdefault 2>/dev/null
    else
        names=$("${words[0]}" __complete-words "${words[@]:1}" 2>/dev/null)
    fi
    typed=${words[${#words[@]}-1]#--*=}
    while IFS= read -r name; do
        [[ -n $name && $name == "$typed"* ]] && COMPREPLY+=("${name:${#typed}-${#2}}")
    done <<<"$names"
    return 0
}

complete -F _coracle -o bashdefault -o default coracle
"#;

const ZSH: &str = r#"
_coracle_names() {
    local names
    names=$(${words[1]} __complete "${(@)words[2,CURRENT]}" 2>/dev/null) || return 1
    compset -P '--*='
    compadd -- ${(f)names}
    return 0
}

_coracle() {
    _coracle_names && return
"#;

const FISH: &str = r#"
function __fish_coracle_names
    set -l words (commandline -opc)
    set -l typed (commandline -ct)
    command $words[1] __complete $words[2..-1] "$typed" 2>/dev/null
end
complete -c coracle -n '__fish_coracle_names >/dev/null' -f -a '(__fish_coracle_names)'
complete -c coracle -n '__fish_coracle_names >/dev/null' -l cluster -l node -l runtime -l namespace -x -a '(__fish_coracle_names)'
"#;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum SupportedShell {
    Bash,
    Zsh,
    Fish,
}

/// Arguments of `coracle completion`. Its help text is in `cli.rs`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The shell
    #[arg(value_enum)]
    shell: SupportedShell,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let generated = |shell: Shell| {
        let mut script = b"\n".to_vec();
        generate(shell, &mut crate::cli::description(), "coracle", &mut script);
        String::from_utf8(script)
    };
    let script = match arguments.shell {
        SupportedShell::Bash => BASH.to_owned(),
        SupportedShell::Zsh => generated(Shell::Zsh)?.replacen(FUNCTION, ZSH, 1),
        SupportedShell::Fish => generated(Shell::Fish)? + FISH,
    };
    print!("{}", script.trim_start());
    Ok(())
}

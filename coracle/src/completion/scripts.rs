//! Shell completion scripts.

use clap_complete::{Shell, generate};

/// The first line of clap's function, in bash and in zsh.
const FUNCTION: &str = "\n_coracle() {\n";

// bash splits words at `:` and `=`, and replaces only the last piece.
const BASH: &str = r#"
_coracle_names() {
    local line=${COMP_LINE:0:COMP_POINT} words names name typed
    read -ra words <<<"$line"
    [[ $line == *[[:space:]] ]] && words+=("")
    names=$("${words[0]}" __complete "${words[@]:1}" 2>/dev/null) || return 1
    typed=${words[${#words[@]}-1]#--*=}
    COMPREPLY=()
    while IFS= read -r name; do
        [[ -n $name && $name == "$typed"* ]] && COMPREPLY+=("${name:${#typed}-${#1}}")
    done <<<"$names"
    compopt +o default +o bashdefault 2>/dev/null
    return 0
}

_coracle() {
    _coracle_names "$2" && return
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
complete -c coracle -n '__fish_coracle_names >/dev/null' -l cluster -l node -x -a '(__fish_coracle_names)'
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
        SupportedShell::Bash => generated(Shell::Bash)?.replacen(FUNCTION, BASH, 1),
        SupportedShell::Zsh => generated(Shell::Zsh)?.replacen(FUNCTION, ZSH, 1),
        SupportedShell::Fish => generated(Shell::Fish)? + FISH,
    };
    print!("{}", script.trim_start());
    Ok(())
}

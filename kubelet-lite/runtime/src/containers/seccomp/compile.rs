//! Compilation of a profile to BPF.
//!
//! seccompiler's filters have one action for all their rules. So a profile becomes a stack of
//! filters: the first allows every system call that has a rule and applies the default action to the
//! others; each further one applies one other action to its rules. The kernel runs them all and
//! applies the most restrictive result.

use std::collections::BTreeMap;

use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter, SeccompRule,
    TargetArch,
};

use super::{Filter, Profile, Rule, pack, syscalls};

/// Alternatives per system call; none stands for any arguments.
type Rules = BTreeMap<i64, Vec<SeccompRule>>;

pub(super) fn compile(profile: &Profile) -> Result<Filter, String> {
    let architecture = TargetArch::try_from(std::env::consts::ARCH)
        .map_err(|error| format!("{}: {error}", std::env::consts::ARCH))?;
    let mut programs = vec![];
    let mut add = |rules: Rules, otherwise: &SeccompAction, action: &SeccompAction| {
        let filter = SeccompFilter::new(rules, otherwise.clone(), action.clone(), architecture);
        let program: Result<BpfProgram, _> = filter.and_then(TryInto::try_into);
        let program = program.map_err(|error| error.to_string())?;
        programs.push(program.iter().map(pack).collect());
        Ok::<(), String>(())
    };
    if profile.default_action != SeccompAction::Allow {
        add(rules(&profile.rules, |_| true)?, &profile.default_action, &SeccompAction::Allow)?;
    }
    let mut actions: Vec<&SeccompAction> = vec![];
    for rule in &profile.rules {
        if rule.action != SeccompAction::Allow && !actions.contains(&&rule.action) {
            actions.push(&rule.action);
        }
    }
    for action in actions {
        let own = rules(&profile.rules, |rule| rule.action == *action)?;
        add(own, &SeccompAction::Allow, action)?;
    }
    Ok(Filter { flags: profile.flags, programs })
}

/// System calls that this machine does not have are left out, as in runc.
fn rules(all: &[Rule], selected: impl Fn(&Rule) -> bool) -> Result<Rules, String> {
    let mut rules = Rules::new();
    let mut unconditional = vec![];
    for rule in all.iter().filter(|rule| selected(rule)) {
        for number in rule.syscalls.iter().filter_map(|name| syscalls::number(name)) {
            let alternatives = rules.entry(number).or_default();
            if rule.conditions.is_empty() {
                unconditional.push(number);
            } else {
                alternatives.extend(alternatives_of(rule)?);
            }
        }
    }
    for number in unconditional {
        rules.insert(number, vec![]);
    }
    Ok(rules)
}

/// All conditions must hold, unless several concern one argument: then, as in runc, any is enough.
fn alternatives_of(rule: &Rule) -> Result<Vec<SeccompRule>, String> {
    let condition = |condition: &super::Condition| {
        let length = SeccompCmpArgLen::Qword;
        let operator = condition.operator.clone();
        SeccompCondition::new(condition.argument, length, operator, condition.value)
            .map_err(|error| error.to_string())
    };
    let conditions = rule.conditions.iter().map(condition).collect::<Result<Vec<_>, _>>()?;
    let mut arguments: Vec<u8> = rule.conditions.iter().map(|own| own.argument).collect();
    arguments.sort_unstable();
    let repeated = arguments.windows(2).any(|pair| pair[0] == pair[1]);
    let sets = match repeated {
        true => conditions.into_iter().map(|condition| vec![condition]).collect(),
        false => vec![conditions],
    };
    let built =
        sets.into_iter().map(|set| SeccompRule::new(set).map_err(|error| error.to_string()));
    built.collect()
}

#[cfg(test)]
mod tests {
    use super::super::Condition;
    use super::*;
    use seccompiler::SeccompCmpOp;

    /// Interpreter for the instructions that seccompiler emits.
    fn run(program: &[u64], data: &[u8; 64]) -> u32 {
        let (mut at, mut accumulator) = (0, 0_u32);
        loop {
            let instruction = program[at];
            let (code, operand) = (instruction as u16, (instruction >> 32) as u32);
            let (jump_true, jump_false) = (instruction >> 16 & 0xff, instruction >> 24 & 0xff);
            at += 1;
            let mut jump = |taken: bool| at += if taken { jump_true } else { jump_false } as usize;
            match code {
                0x20 => {
                    let word = &data[operand as usize..][..4];
                    accumulator = u32::from_ne_bytes(word.try_into().expect("four bytes"));
                }
                0x06 => return operand,
                0x05 => at += operand as usize,
                0x54 => accumulator &= operand,
                0x15 => jump(accumulator == operand),
                0x25 => jump(accumulator > operand),
                0x35 => jump(accumulator >= operand),
                other => panic!("instruction {other:#x}"),
            }
        }
    }

    const ALLOW: u32 = 0x7fff_0000;
    const ERRNO: u32 = 0x0005_0000;

    /// The most restrictive result is the lowest as a signed number.
    fn result(filter: &Filter, syscall: &str, arguments: &[u64]) -> u32 {
        let architecture: u32 =
            if cfg!(target_arch = "x86_64") { 0xc000_003e } else { 0xc000_00b7 };
        let mut data = [0; 64];
        let number = syscalls::number(syscall).expect("a system call") as u32;
        data[..4].copy_from_slice(&number.to_ne_bytes());
        data[4..8].copy_from_slice(&architecture.to_ne_bytes());
        for (at, argument) in arguments.iter().enumerate() {
            data[16 + 8 * at..][..8].copy_from_slice(&argument.to_ne_bytes());
        }
        let results = filter.programs.iter().map(|program| run(program, &data));
        results.min_by_key(|result| *result as i32).unwrap_or(ALLOW)
    }

    fn rule(syscall: &str, action: SeccompAction, conditions: Vec<Condition>) -> Rule {
        Rule { syscalls: vec![syscall.to_owned()], action, conditions }
    }

    #[test]
    fn each_rule_has_its_own_action() {
        let equals = |argument, value| Condition { argument, operator: SeccompCmpOp::Eq, value };
        let rules = vec![
            rule("read", SeccompAction::Allow, vec![]),
            rule("clone3", SeccompAction::Errno(38), vec![]),
            rule("socket", SeccompAction::Allow, vec![equals(0, 1), equals(1, 2)]),
            rule("personality", SeccompAction::Allow, vec![equals(0, 0), equals(0, 8)]),
            rule("no_such_call", SeccompAction::Allow, vec![]),
        ];
        let profile = Profile { default_action: SeccompAction::Errno(1), flags: 0, rules };
        let filter = compile(&profile).expect("a filter");
        for (syscall, arguments, expected) in [
            ("read", vec![], ALLOW),
            ("write", vec![], ERRNO | 1),
            ("clone3", vec![], ERRNO | 38),
            ("socket", vec![1, 2], ALLOW),
            ("socket", vec![1, 3], ERRNO | 1),
            ("personality", vec![8], ALLOW),
            ("personality", vec![9], ERRNO | 1),
        ] {
            assert_eq!(result(&filter, syscall, &arguments), expected, "{syscall} {arguments:?}");
        }
    }

    #[test]
    fn a_list_of_denied_calls_allows_the_others() {
        let rules = vec![rule("mkdir", SeccompAction::KillProcess, vec![])];
        let rules = match syscalls::number("mkdir") {
            Some(_) => rules,
            None => vec![rule("mkdirat", SeccompAction::KillProcess, vec![])],
        };
        let denied = rules[0].syscalls[0].clone();
        let profile = Profile { default_action: SeccompAction::Allow, flags: 0, rules };
        let filter = compile(&profile).expect("a filter");
        assert_eq!(result(&filter, "read", &[]), ALLOW);
        assert_eq!(result(&filter, &denied, &[]), 0x8000_0000);
    }

    #[test]
    fn the_default_profile_depends_on_capabilities() {
        let filter = |capabilities: &[&'static str]| {
            let capabilities = capabilities.iter().copied().collect();
            compile(&super::super::default::profile(&capabilities)).expect("a filter")
        };
        let (plain, admin) = (filter(&["SYS_CHROOT"]), filter(&["SYS_ADMIN"]));
        const NEW_USER: u64 = 0x1000_0000;
        const THREAD: u64 = 0x003d_0f00;
        for (syscall, arguments, expected, as_admin) in [
            ("execve", vec![], ALLOW, ALLOW),
            ("mount", vec![], ERRNO | 1, ALLOW),
            ("chroot", vec![], ALLOW, ERRNO | 1),
            ("reboot", vec![], ERRNO | 1, ERRNO | 1),
            ("keyctl", vec![], ERRNO | 1, ERRNO | 1),
            ("clone", vec![THREAD], ALLOW, ALLOW),
            ("clone", vec![NEW_USER], ERRNO | 1, ALLOW),
            ("clone3", vec![], ERRNO | 38, ALLOW),
            ("socket", vec![2], ALLOW, ALLOW),
            ("socket", vec![38], ERRNO | 1, ERRNO | 1), // AF_ALG
            ("socket", vec![40], ERRNO | 1, ERRNO | 1), // AF_VSOCK
            ("personality", vec![0xffff_ffff], ALLOW, ALLOW),
            ("personality", vec![1], ERRNO | 1, ERRNO | 1),
        ] {
            assert_eq!(result(&plain, syscall, &arguments), expected, "{syscall} {arguments:?}");
            assert_eq!(result(&admin, syscall, &arguments), as_admin, "{syscall} {arguments:?}");
        }
    }
}

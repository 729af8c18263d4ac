//! Compilation of a profile to BPF.
//!
//! seccompiler's filters have one action for all their rules. So a profile becomes a stack of
//! filters: the first allows every system call that has a rule and applies the default action to the
//! others; each further one applies one other action to its rules. The kernel runs them all and
//! applies the most restrictive result.
//!
//! 32-bit programs have a second stack. Each stack lets the calls of the other's programs pass.

use std::collections::BTreeMap;

use base::order::Order;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch, sock_filter,
};

use super::syscalls::{self, Abi};
use super::{Condition, Filter, Profile, Rule, pack};

/// Instructions with which seccompiler begins a program: they kill a process of another architecture.
const ARCHITECTURE_CHECK: usize = 3;

/// Alternatives per system call; none stands for any arguments.
type Rules = BTreeMap<i64, Vec<SeccompRule>>;

pub(super) fn compile(profile: &Profile) -> Result<Filter, String> {
    let mut programs = stack(&profile.rules, &profile.default_action, Abi::Native)?;
    if profile.has_compat {
        let mut all = profile.rules.clone();
        all.extend(profile.rules.iter().flat_map(multiplexed));
        let compat = stack(&all, &profile.default_action, Abi::Compat)?;
        let compat = compat.iter().map(|one| only_for(Abi::Compat, &one[ARCHITECTURE_CHECK..]));
        // These come first: the others may forbid the call that installs a filter.
        programs = compat.chain(programs.iter().map(|one| only_for(Abi::Native, one))).collect();
    }
    let programs = programs.iter().map(|program| program.iter().map(pack).collect()).collect();
    Ok(Filter { flags: profile.flags, programs })
}

fn stack(all: &[Rule], default: &SeccompAction, abi: Abi) -> Result<Vec<BpfProgram>, String> {
    let architecture = TargetArch::try_from(std::env::consts::ARCH)
        .map_err(|error| format!("{}: {error}", std::env::consts::ARCH))?;
    let mut programs = vec![];
    let mut add = |rules: Rules, otherwise: &SeccompAction, action: &SeccompAction| {
        let filter = SeccompFilter::new(rules, otherwise.clone(), action.clone(), architecture);
        let program: Result<BpfProgram, _> = filter.and_then(TryInto::try_into);
        programs.push(program.map_err(|error| error.to_string())?);
        Ok::<(), String>(())
    };
    if *default != SeccompAction::Allow {
        add(rules(all, abi, |_| true)?, default, &SeccompAction::Allow)?;
    }
    let mut actions: Vec<&SeccompAction> = vec![];
    for rule in all {
        if rule.action != SeccompAction::Allow && !actions.contains(&&rule.action) {
            actions.push(&rule.action);
        }
    }
    for action in actions {
        add(rules(all, abi, |rule| rule.action == *action)?, &SeccompAction::Allow, action)?;
    }
    Ok(programs)
}

/// A program that allows all calls of the other interface.
fn only_for(abi: Abi, program: &[sock_filter]) -> BpfProgram {
    const LOAD_WORD: u16 = 0x20;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    const ARCHITECTURE_OFFSET: u32 = 4;
    let (jt, jf) = (u8::from(abi == Abi::Compat), u8::from(abi == Abi::Native));
    let choice = [
        sock_filter { code: LOAD_WORD, jt: 0, jf: 0, k: ARCHITECTURE_OFFSET },
        sock_filter { code: JUMP_IF_EQUAL, jt, jf, k: syscalls::COMPAT_AUDIT },
        sock_filter { code: RETURN, jt: 0, jf: 0, k: nix::libc::SECCOMP_RET_ALLOW },
    ];
    [choice.as_slice(), program].concat()
}

/// The rule for the same calls through a multiplexer. Their arguments are in memory then, so a refusal
/// holds for all of them, and a permission that depends on them for none.
fn multiplexed(rule: &Rule) -> Vec<Rule> {
    if rule.action == SeccompAction::Allow && !rule.conditions.is_empty() {
        return Vec::new();
    }
    let through = |(multiplexer, value): (&str, u64)| Rule {
        syscalls: vec![multiplexer.to_owned()],
        action: rule.action.clone(),
        // `ipc` has a version in the upper half.
        conditions: vec![Condition {
            argument: 0,
            operator: SeccompCmpOp::MaskedEq(0xffff),
            value,
        }],
    };
    rule.syscalls.iter().filter_map(|name| syscalls::multiplexer(name)).map(through).collect()
}

/// System calls that this machine does not have are left out, as in runc.
fn rules(all: &[Rule], abi: Abi, selected: impl Fn(&Rule) -> bool) -> Result<Rules, String> {
    let mut rules = Rules::new();
    let mut unconditional = vec![];
    for rule in all.iter().filter(|rule| selected(rule)) {
        for number in rule.syscalls.iter().filter_map(|name| abi.number(name)) {
            let alternatives = rules.entry(number).or_default();
            if rule.conditions.is_empty() {
                unconditional.push(number);
            } else {
                alternatives.extend(alternatives_of(rule, abi)?);
            }
        }
    }
    for number in unconditional {
        rules.insert(number, vec![]);
    }
    Ok(rules)
}

/// All conditions must hold, unless several concern one argument: then, as in runc, any is enough.
fn alternatives_of(rule: &Rule, abi: Abi) -> Result<Vec<SeccompRule>, String> {
    let condition = |condition: &Condition| {
        let length = match abi {
            Abi::Native => SeccompCmpArgLen::Qword,
            Abi::Compat => SeccompCmpArgLen::Dword,
        };
        let operator = condition.operator.clone();
        SeccompCondition::new(condition.argument, length, operator, condition.value)
            .map_err(|error| error.to_string())
    };
    let conditions = rule.conditions.iter().map(condition).collect::<Result<Vec<_>, _>>()?;
    let mut arguments: Vec<u8> = rule.conditions.iter().map(|own| own.argument).collect();
    arguments.order();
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
    use serde_json::json;

    use super::*;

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

    const KILL: u32 = 0x8000_0000;

    fn result(filter: &Filter, syscall: &str, arguments: &[u64]) -> u32 {
        result_in(Abi::Native, filter, syscall, arguments)
    }

    /// The most restrictive result is the lowest as a signed number.
    fn result_in(abi: Abi, filter: &Filter, syscall: &str, arguments: &[u64]) -> u32 {
        let architecture: u32 = match abi {
            Abi::Native if cfg!(target_arch = "x86_64") => 0xc000_003e,
            Abi::Native => 0xc000_00b7,
            Abi::Compat => syscalls::COMPAT_AUDIT,
        };
        let mut data = [0; 64];
        let number = abi.number(syscall).expect("a system call") as u32;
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
    fn the_default_profile_opens_no_socket_whose_family_it_cannot_read() {
        let filter =
            compile(&super::super::default::profile(&Default::default())).expect("a filter");
        assert_eq!(result_in(Abi::Compat, &filter, "socket", &[2]), ALLOW);
        if Abi::Compat.number("socketcall").is_some() {
            let through = |call| result_in(Abi::Compat, &filter, "socketcall", &[call]);
            assert_eq!([1, 2].map(through), [ERRNO | 1, ALLOW]);
        }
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
        let profile =
            Profile { default_action: SeccompAction::Errno(1), flags: 0, has_compat: false, rules };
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
        let rules = match Abi::Native.number("mkdir") {
            Some(_) => rules,
            None => vec![rule("mkdirat", SeccompAction::KillProcess, vec![])],
        };
        let denied = rules[0].syscalls[0].clone();
        let profile =
            Profile { default_action: SeccompAction::Allow, flags: 0, has_compat: false, rules };
        let filter = compile(&profile).expect("a filter");
        assert_eq!(result(&filter, "read", &[]), ALLOW);
        assert_eq!(result(&filter, &denied, &[]), KILL);
    }

    #[test]
    fn a_profile_holds_for_32_bit_programs_if_it_names_them() {
        let filter = |architectures: serde_json::Value| {
            let mut document = architectures;
            document["defaultAction"] = "SCMP_ACT_ALLOW".into();
            document["syscalls"] = json!([{"names": ["bind"], "action": "SCMP_ACT_ERRNO"}]);
            let json = document.to_string();
            let profile = super::super::document::parse(json.as_bytes(), &Default::default());
            compile(&profile.expect("a profile")).expect("a filter")
        };
        assert_eq!(result_in(Abi::Compat, &filter(json!({})), "read", &[]), KILL);
        let names = [syscalls::COMPAT_NAME];
        for form in
            [json!({"architectures": names}), json!({"archMap": [{"subArchitectures": names}]})]
        {
            let filter = filter(form);
            assert_eq!(result_in(Abi::Compat, &filter, "read", &[]), ALLOW);
            assert_eq!(result_in(Abi::Compat, &filter, "bind", &[]), ERRNO | 1);
            if Abi::Compat.number("socketcall").is_some() {
                let through = |call| result_in(Abi::Compat, &filter, "socketcall", &[call]);
                assert_eq!([1, 2].map(through), [ALLOW, ERRNO | 1]);
            }
        }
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
            for abi in [Abi::Native, Abi::Compat] {
                let found = [&plain, &admin].map(|of| result_in(abi, of, syscall, &arguments));
                assert_eq!(found, [expected, as_admin], "{abi:?} {syscall} {arguments:?}");
            }
        }
    }
}

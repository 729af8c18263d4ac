//! The `RuntimeDefault` profile: the same system calls as containerd's.
//!
//! Everything that is not listed fails with EPERM. A capability of the container adds the system calls
//! that are of use with it alone.

use seccompiler::{SeccompAction, SeccompCmpOp};

use super::{Condition, Profile, Rule};
use crate::containers::capability::Capabilities;

/// Allowed to every container, with any arguments.
const ALLOWED: &[&str] = &[
    // Signals.
    "alarm kill pause pidfd_send_signal restart_syscall rt_sigaction rt_sigpending",
    "rt_sigprocmask rt_sigqueueinfo rt_sigreturn rt_sigsuspend rt_sigtimedwait",
    "rt_tgsigqueueinfo sigaltstack signalfd signalfd4 tgkill tkill",
    // Time.
    "adjtimex clock_adjtime clock_getres clock_gettime clock_nanosleep getitimer gettimeofday",
    "nanosleep setitimer time timer_create timer_delete timer_getoverrun timer_gettime",
    "timer_settime timerfd_create timerfd_gettime timerfd_settime times",
    // Sockets.
    "accept accept4 bind connect getpeername getsockname getsockopt listen recvfrom recvmmsg",
    "recvmsg sendmmsg sendmsg sendto setsockopt shutdown socketpair",
    // Message queues, semaphores and shared memory.
    "mq_getsetattr mq_notify mq_open mq_timedreceive mq_timedsend mq_unlink msgctl msgget",
    "msgrcv msgsnd semctl semget semop semtimedop shmat shmctl shmdt shmget",
    // Users and groups.
    "capget capset getegid geteuid getgid getgroups getresgid getresuid getuid setfsgid",
    "setfsuid setgid setgroups setregid setresgid setresuid setreuid setuid",
    // Extended attributes.
    "fgetxattr flistxattr fremovexattr fsetxattr getxattr getxattrat lgetxattr listxattr",
    "listxattrat llistxattr lremovexattr lsetxattr removexattr removexattrat setxattr",
    "setxattrat",
    // Memory.
    "brk cachestat madvise map_shadow_stack membarrier memfd_create memfd_secret mincore mlock",
    "mlock2 mlockall mmap mprotect mremap mseal msync munlock munlockall munmap pkey_alloc",
    "pkey_free pkey_mprotect process_mrelease remap_file_pages",
    // Scheduling.
    "getcpu getpriority ioprio_get ioprio_set sched_get_priority_max sched_get_priority_min",
    "sched_getaffinity sched_getattr sched_getparam sched_getscheduler sched_rr_get_interval",
    "sched_setaffinity sched_setattr sched_setparam sched_setscheduler sched_yield setpriority",
    // Processes and threads.
    "arch_prctl execve execveat exit exit_group fork futex futex_requeue futex_wait futex_waitv",
    "futex_wake get_robust_list get_thread_area getpgid getpgrp getpid getppid getrlimit",
    "getrusage getsid gettid modify_ldt pidfd_open prctl prlimit64 process_vm_readv",
    "process_vm_writev ptrace rseq set_robust_list set_thread_area set_tid_address setpgid",
    "setrlimit setsid uretprobe vfork wait4 waitid",
    // Polling, events and asynchronous input and output.
    "epoll_create epoll_create1 epoll_ctl epoll_ctl_old epoll_pwait epoll_pwait2 epoll_wait",
    "epoll_wait_old eventfd eventfd2 fanotify_mark inotify_add_watch inotify_init inotify_init1",
    "inotify_rm_watch io_cancel io_destroy io_getevents io_pgetevents io_setup io_submit poll",
    "ppoll pselect6 select",
    // Confinement.
    "landlock_add_rule landlock_create_ruleset landlock_restrict_self lsm_get_self_attr",
    "lsm_list_modules lsm_set_self_attr seccomp",
    // System information.
    "getrandom sysinfo umask uname",
    // Files.
    "access chdir chmod chown close close_range copy_file_range creat dup dup2 dup3 faccessat",
    "faccessat2 fadvise64 fallocate fchdir fchmod fchmodat fchmodat2 fchown fchownat fcntl",
    "fdatasync flock fstat fstatfs fsync ftruncate futimesat getcwd getdents getdents64 ioctl",
    "lchown link linkat listmount lseek lstat mkdir mkdirat mknod mknodat name_to_handle_at",
    "newfstatat open openat openat2 pipe pipe2 pread64 preadv preadv2 pwrite64 pwritev pwritev2",
    "read readahead readlink readlinkat readv rename renameat renameat2 rmdir sendfile splice",
    "stat statfs statmount statx symlink symlinkat sync sync_file_range syncfs tee truncate",
    "unlink unlinkat utime utimensat utimes vmsplice write writev",
    // Names that only 32-bit programs have.
    "_llseek _newselect chown32 clock_adjtime64 clock_getres_time64 clock_gettime64",
    "clock_nanosleep_time64 fadvise64_64 fchown32 fcntl64 fstat64 fstatat64 fstatfs64 ftruncate64",
    "futex_time64 getegid32 geteuid32 getgid32 getgroups32 getresgid32 getresuid32 getuid32",
    "io_pgetevents_time64 ipc lchown32 lstat64 mmap2 mq_timedreceive_time64 mq_timedsend_time64",
    "ppoll_time64 pselect6_time64 recv recvmmsg_time64 rt_sigtimedwait_time64",
    "sched_rr_get_interval_time64 semtimedop_time64 send sendfile64 setfsgid32 setfsuid32",
    "setgid32 setgroups32 setregid32 setresgid32 setresuid32 setreuid32 setuid32 sigprocmask",
    "sigreturn stat64 statfs64 timer_gettime64 timer_settime64 timerfd_gettime64",
    "timerfd_settime64 truncate64 ugetrlimit utimensat_time64 waitpid",
    "arm_fadvise64_64 arm_sync_file_range breakpoint cacheflush set_tls sync_file_range2",
];

/// Allowed to containers with a capability.
const BY_CAPABILITY: [(&str, &str); 14] = [
    ("BPF", "bpf"),
    ("DAC_READ_SEARCH", "open_by_handle_at"),
    ("PERFMON", "perf_event_open"),
    (
        "SYS_ADMIN",
        "bpf clone clone3 fanotify_init fsconfig fsmount fsopen fspick lookup_dcookie mount \
         mount_setattr move_mount open_tree perf_event_open quotactl quotactl_fd setdomainname \
         sethostname setns syslog umount umount2 unshare",
    ),
    ("SYS_BOOT", "reboot"),
    ("SYS_CHROOT", "chroot"),
    ("SYS_MODULE", "delete_module finit_module init_module"),
    ("SYS_NICE", "get_mempolicy mbind set_mempolicy set_mempolicy_home_node"),
    ("SYS_PACCT", "acct"),
    ("SYS_PTRACE", "kcmp pidfd_getfd process_madvise"),
    ("SYS_RAWIO", "ioperm iopl"),
    ("SYS_TIME", "clock_settime clock_settime64 settimeofday stime"),
    ("SYS_TTY_CONFIG", "vhangup"),
    ("SYSLOG", "syslog"),
];

/// `clone` with one of these flags creates a namespace: CLONE_NEWNS, NEWCGROUP, NEWUTS, NEWIPC,
/// NEWUSER, NEWPID and NEWNET.
const NAMESPACE_FLAGS: u64 = 0x7e02_0000;
/// Execution domains that `personality` may select: Linux and its 32-bit and UNAME26 variants. The last
/// value reads the current one.
const PERSONALITIES: [u64; 5] = [0, 0x8, 0x2_0000, 0x2_0008, 0xffff_ffff];
/// Address families that `socket` may not have: both reach parts of the kernel beyond the network
/// namespace. No filter can read the family in the 32-bit `socketcall`, so, unlike in containerd's profile,
/// that call opens no socket at all.
const AF_ALG: u64 = 38;
const AF_VSOCK: u64 = 40;

pub(super) fn profile(capabilities: &Capabilities) -> Profile {
    let mut rules: Vec<Rule> = ALLOWED.iter().map(|names| allow(names, vec![])).collect();
    for (capability, names) in BY_CAPABILITY {
        if capabilities.contains(capability) {
            rules.push(allow(names, vec![]));
        }
    }
    for value in PERSONALITIES {
        rules.push(allow("personality", vec![first(SeccompCmpOp::Eq, value)]));
    }
    for (operator, family) in
        [(SeccompCmpOp::Lt, AF_ALG), (SeccompCmpOp::Eq, AF_ALG + 1), (SeccompCmpOp::Gt, AF_VSOCK)]
    {
        rules.push(allow("socket", vec![first(operator, family)]));
    }
    if !capabilities.contains("SYS_ADMIN") {
        rules.push(allow("clone", vec![first(SeccompCmpOp::MaskedEq(NAMESPACE_FLAGS), 0)]));
        // Its flags are in memory, where a filter cannot read them. With ENOSYS the C library falls
        // back to `clone`.
        rules.push(Rule {
            action: SeccompAction::Errno(nix::libc::ENOSYS.unsigned_abs()),
            ..allow("clone3", vec![])
        });
    }
    Profile {
        default_action: SeccompAction::Errno(nix::libc::EPERM.unsigned_abs()),
        flags: 0,
        has_compat: true,
        rules,
    }
}

fn allow(names: &str, conditions: Vec<Condition>) -> Rule {
    let syscalls = names.split(' ').map(str::to_owned).collect();
    Rule { syscalls, action: SeccompAction::Allow, conditions }
}

/// A condition on the first argument.
fn first(operator: SeccompCmpOp, value: u64) -> Condition {
    Condition { argument: 0, operator, value }
}

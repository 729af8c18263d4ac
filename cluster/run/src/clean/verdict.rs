//! Decides whether a cluster's traces on this host are leftovers.

/// Facts about a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    pub process: Process,
    pub data: Data,
    /// True if its interfaces are in another network namespace, which still exists.
    pub is_elsewhere: bool,
    pub has_pods: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Process {
    Running,
    Gone,
    /// The cluster has no record, and this process, or one that is not visible from here, may have it.
    Possible,
    /// It has no record, and no process on this host can have it.
    Unrecorded,
}

/// State of the directory that has the cluster's tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Data {
    /// The next start on it adopts the cluster's pods.
    Present,
    /// It was made for a process that is to leave nothing.
    Temporary,
    Gone,
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Running,
    /// Can be started again.
    Stopped,
    /// Everything of it can be removed.
    Dead,
    /// Nobody knows whose it was. Removed only on request.
    Unclaimed,
    /// To be judged in its own network namespace.
    Elsewhere,
    /// May belong to a cluster that runs.
    Doubtful,
}

pub fn verdict(facts: Facts) -> Verdict {
    match (facts.process, facts.data) {
        (Process::Running, _) => Verdict::Running,
        (_, Data::Present) => Verdict::Stopped,
        (Process::Possible, _) => Verdict::Doubtful,
        (_, Data::Unknown) if facts.has_pods => Verdict::Doubtful,
        _ if facts.is_elsewhere => Verdict::Elsewhere,
        (Process::Unrecorded, Data::Unknown) => Verdict::Unclaimed,
        (Process::Gone, Data::Unknown) => Verdict::Dead,
        (Process::Gone | Process::Unrecorded, Data::Gone | Data::Temporary) => Verdict::Dead,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_has_neither_process_nor_data_is_dead() {
        for (process, data, verdict) in [
            (Process::Running, Data::Gone, Verdict::Running),
            (Process::Running, Data::Temporary, Verdict::Running),
            (Process::Gone, Data::Present, Verdict::Stopped),
            (Process::Gone, Data::Temporary, Verdict::Dead),
            (Process::Gone, Data::Gone, Verdict::Dead),
            (Process::Possible, Data::Present, Verdict::Stopped),
            (Process::Possible, Data::Gone, Verdict::Doubtful),
            (Process::Possible, Data::Unknown, Verdict::Doubtful),
            (Process::Unrecorded, Data::Gone, Verdict::Dead),
            (Process::Unrecorded, Data::Unknown, Verdict::Unclaimed),
        ] {
            let facts = Facts { process, data, is_elsewhere: false, has_pods: false };
            assert_eq!(super::verdict(facts), verdict, "{facts:?}");
        }
    }

    #[test]
    fn pods_of_nobody_and_other_network_namespaces_are_left_alone() {
        let dead =
            Facts { process: Process::Gone, data: Data::Gone, is_elsewhere: false, has_pods: true };
        assert_eq!(verdict(dead), Verdict::Dead);
        assert_eq!(verdict(Facts { is_elsewhere: true, ..dead }), Verdict::Elsewhere);
        let unknown = Facts { process: Process::Unrecorded, data: Data::Unknown, ..dead };
        assert_eq!(verdict(unknown), Verdict::Doubtful);
    }
}

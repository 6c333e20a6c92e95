//! CPU time and memory of a process: from `/proc` on Linux, and from `ps` on other systems.

/// A process's total CPU time and current resident memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    pub cpu_us: u64,
    pub rss_bytes: u64,
}

impl Usage {
    /// Returns `None` if there is no such process.
    pub fn of(pid: u32) -> Option<Usage> {
        #[cfg(target_os = "linux")]
        use procfs::read;
        #[cfg(not(target_os = "linux"))]
        use ps::read;
        read(pid)
    }
}

#[cfg(target_os = "linux")]
mod procfs {
    use super::Usage;

    /// Ticks per second of the kernel's process times, fixed by its ABI.
    const USER_HZ: u64 = 100;

    pub fn read(pid: u32) -> Option<Usage> {
        parse(&std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
    }

    fn parse(stat: &str) -> Option<Usage> {
        // The program name may contain spaces and parentheses, so the fields start after the last `)`.
        let fields: Vec<&str> = stat[stat.rfind(')')? + 1..].split_whitespace().collect();
        let field = |n: usize| fields.get(n)?.parse::<u64>().ok();
        let (user, system, pages) = (field(11)?, field(12)?, field(21)?);
        Some(Usage {
            cpu_us: (user + system) * (1_000_000 / USER_HZ),
            rss_bytes: pages * rustix::param::page_size() as u64,
        })
    }

    #[test]
    fn usage_is_read_from_behind_the_programs_name() {
        let stat = "42 (a (b) c) S 1 2 3 4 5 6 7 8 9 10 250 50 0 0 20 0 9 0 100 4096 7 18446744073709551615 1";
        let page = rustix::param::page_size() as u64;
        assert_eq!(parse(stat), Some(Usage { cpu_us: 3_000_000, rss_bytes: 7 * page }));
        assert_eq!(parse("garbage"), None);
        assert!(Usage::of(std::process::id()).is_some_and(|usage| usage.rss_bytes > 0));
    }
}

#[cfg(any(test, not(target_os = "linux")))]
mod ps {
    use std::process::Command;

    use super::Usage;

    pub fn read(pid: u32) -> Option<Usage> {
        let arguments = ["-o", "time=", "-o", "rss=", "-p", &pid.to_string()];
        let output = Command::new("ps").args(arguments).env("LC_ALL", "C").output().ok()?;
        parse(&String::from_utf8_lossy(&output.stdout))
    }

    /// Parses `[[days-]hours:]minutes:seconds[.fraction] kibibytes`.
    fn parse(line: &str) -> Option<Usage> {
        let (time, rss_kib) = line.trim().split_once(' ')?;
        let mut seconds = 0.0;
        for (part, unit) in time.rsplit([':', '-']).zip([1.0, 60.0, 3_600.0, 86_400.0]) {
            seconds += part.parse::<f64>().ok()? * unit;
        }
        Some(Usage { cpu_us: (seconds * 1e6).round() as u64, rss_bytes: rss_kib.trim().parse::<u64>().ok()? << 10 })
    }

    #[test]
    fn posix_and_bsd_times_are_parsed() {
        for (line, cpu_ms) in [("00:01:02 8\n", 62_000), ("1-02:00:00 8", 93_600_000), (" 100:00.25   8", 6_000_250)] {
            assert_eq!(parse(line), Some(Usage { cpu_us: cpu_ms * 1_000, rss_bytes: 8_192 }), "{line}");
        }
        assert_eq!((parse(""), parse("TIME RSS")), (None, None));
    }

    #[test]
    fn ps_reports_this_process() {
        let pid = std::process::id();
        if !Command::new("ps").args(["-p", &pid.to_string()]).output().is_ok_and(|output| output.status.success()) {
            eprintln!("skipped: no POSIX ps is installed");
            return;
        }
        assert!(read(pid).is_some_and(|usage| usage.rss_bytes > 0));
    }
}

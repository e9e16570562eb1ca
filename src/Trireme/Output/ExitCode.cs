namespace Trireme.Output;

/// <summary>How a command ended, for scripts. README.md promises these numbers.</summary>
internal enum ExitCode
{
    /// <summary>It did what was asked.</summary>
    Done = 0,

    /// <summary>It could not; standard error says why.</summary>
    Failed = 1,

    /// <summary>The command line makes no sense.</summary>
    Usage = 2,

    /// <summary>An address is used by another process, or is not this machine's.</summary>
    AddressUnavailable = 3,

    /// <summary>The store cannot be used: its data directory is damaged, used by another server or cannot be written, or etcd is out of reach.</summary>
    StoreUnusable = 4,

    /// <summary>A check has run, and found what it was to fail on.</summary>
    Findings = 5,

    /// <summary>The user stopped it.</summary>
    Interrupted = 130,
}

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>Where a host stands with the <see cref="ContainerProfile"/>.</summary>
internal enum ProfileState
{
    /// <summary>containerd's own profile works here, or it uses none.</summary>
    NotNeeded,

    /// <summary>It is needed, and its name is free.</summary>
    Missing,
    Loaded,

    /// <summary>The kernel has a profile of that name from containerd or from the administrator.</summary>
    Foreign,
    Failed,
}

/// <param name="State">Where the host stands.</param>
/// <param name="Error">The parser's words, if it failed.</param>
internal sealed record ProfileOutcome(ProfileState State, string? Error = null)
{
    private const string Effect =
        "AppArmor may block signals between a container's processes, which breaks PostgreSQL and exec commands";

    /// <summary>Null if containers are not affected.</summary>
    public string? Warning =>
        State switch
        {
            ProfileState.Foreign => $"{Effect}: another profile {ContainerProfile.Name} is already loaded. "
                + "Reboot this machine, unless that profile is yours and allows them",
            ProfileState.Failed => $"{Effect}: Trireme's profile cannot be loaded ({Error})",
            _ => null,
        };
}

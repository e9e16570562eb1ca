using System.Net;

namespace Trireme.Api.Corefiles;

/// <summary>The settings for the names of one zone. All names are in lower case and end with a dot.</summary>
public sealed record ServerBlock(string Zone)
{
    public List<NameRewrite> Rewrites { get; } = [];

    public List<HostTable> Hosts { get; } = [];

    public List<ForwardRule> Forwards { get; } = [];
}

/// <summary>Sends the names of a zone to other servers: those of the machine if it lists none.</summary>
public sealed record ForwardRule(string Zone, IReadOnlyList<IPEndPoint> Servers)
{
    public List<string> Except { get; } = [];

    public bool ForceTcp { get; set; }

    /// <summary>Whether the first server that is up is always asked first.</summary>
    public bool IsSequential { get; set; }
}

/// <summary>Fixed addresses for names in some zones.</summary>
public sealed record HostTable(IReadOnlyList<string> Zones)
{
    public List<(string Name, IPAddress Address)> Entries { get; } = [];

    /// <summary>The zones whose other names are looked up as usual. In the rest they fail.</summary>
    public List<string> Fallthrough { get; } = [];

    /// <summary>In seconds. The default is what CoreDNS gives behind Kubernetes' usual <c>cache 30</c>.</summary>
    public uint Ttl { get; set; } = 30;

    public bool HasReverse { get; set; } = true;
}

/// <summary>Looks up another name than the one asked for.</summary>
/// <param name="Apply">Returns the other name, or null if the rule does not match.</param>
/// <param name="Continues">Whether later rules apply to the result.</param>
public sealed record NameRewrite(Func<string, string?> Apply, bool Continues);

using System.Globalization;
using System.Net;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Cluster.VirtualIp;

/// <summary>The last run of <c>virtualIPProgram</c> on any server, and the rate limit that all servers share.</summary>
internal sealed record FloatingRecord
{
    public const string Namespace = "kube-system";

    /// <summary>Of the ConfigMap, and of the Lease.</summary>
    public const string Name = "trireme-floating-ip";

    /// <summary>With <see cref="Spacing"/>, this allows 45 runs in an hour. Some providers allow only 50.</summary>
    public const int Burst = 5;

    public static TimeSpan Spacing { get; } = TimeSpan.FromSeconds(90);

    /// <summary>The server that ran the program last, or runs it now.</summary>
    public string? Server { get; init; }

    /// <summary>That server's own address, once it has succeeded and for as long as it wants to stay.</summary>
    public IPAddress? Holder { get; init; }

    /// <summary>Why the last run failed. It stays until one succeeds.</summary>
    public string? Error { get; init; }

    /// <summary>When the whole burst is available again.</summary>
    public DateTimeOffset RefilledAt { get; init; }

    public static FloatingRecord Of(ConfigMap? map)
    {
        string? Read(string key) => map?.Data?.GetValueOrDefault(key) is { Length: > 0 } value ? value : null;
        return new()
        {
            Server = Read("server"),
            Holder = IPAddress.TryParse(Read("holder"), out var holder) ? holder : null,
            Error = Read("error"),
            RefilledAt = DateTimeOffset.TryParse(Read("refilledAt"), CultureInfo.InvariantCulture, out var refilledAt)
                ? refilledAt
                : default,
        };
    }

    public Dictionary<string, string> ToData() =>
        new()
        {
            ["server"] = Server ?? "",
            ["holder"] = $"{Holder}",
            ["error"] = Error ?? "",
            ["refilledAt"] = RefilledAt.ToString("O", CultureInfo.InvariantCulture),
        };

    /// <summary>How long the rate limit delays the next run. Another server's wrong clock costs one spacing at most.</summary>
    public TimeSpan WaitAt(DateTimeOffset now) =>
        TimeSpan.FromTicks(Math.Clamp((RefilledAt - now - (Spacing * (Burst - 1))).Ticks, 0, Spacing.Ticks));

    /// <summary>The record with a run that begins now.</summary>
    public FloatingRecord Begin(string server, DateTimeOffset now)
    {
        var spent = TimeSpan.FromTicks(Math.Clamp((RefilledAt - now).Ticks, 0, (Spacing * (Burst - 1)).Ticks));
        return this with
        {
            Server = server,
            Holder = Server == server ? Holder : null,
            RefilledAt = now + spent + Spacing,
        };
    }
}

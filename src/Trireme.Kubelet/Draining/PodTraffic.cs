using System.Globalization;
using System.Net;
using Trireme.Component.Kernel;
using Trireme.Component.Resources;

namespace Trireme.Kubelet.Draining;

/// <summary>What the kernel knows of a pod's TCP clients.</summary>
internal interface IPodTraffic
{
    /// <summary>How many connections the pod has accepted.</summary>
    long CountAccepted();

    /// <summary>Whether a client has sent or received data within this time, or still waits for an answer.</summary>
    bool HasActiveClients(TimeSpan period);
}

/// <summary>Reads it from the network namespace of a process. If that has ended, there is no traffic.</summary>
internal sealed class PodTraffic(Func<IReadOnlyList<int>> processes) : IPodTraffic
{
    public long CountAccepted()
    {
        var table = Directory is null ? "" : KernelFile.Text($"{Directory}/net/snmp");
        var rows = table.Split('\n').Where(line => line.StartsWith("Tcp: ", StringComparison.Ordinal));
        return
            rows.Select(row => row.Split(' ')).ToList() is [var names, var values]
            && long.TryParse(
                values.ElementAtOrDefault(Array.IndexOf(names, "PassiveOpens")),
                CultureInfo.InvariantCulture,
                out var count
            )
            ? count
            : 0;
    }

    public bool HasActiveClients(TimeSpan period)
    {
        try
        {
            return Directory is not null
                && ForeignNetwork.Run($"{Directory}/ns/net", TcpSockets.Inbound).Exists(IsActive);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }

        bool IsActive(TcpConnection connection) =>
            !IPAddress.IsLoopback(connection.Peer.Address)
            && connection.SegmentsIn > 0
            && (connection.Silence < period || connection.SinceSent < period || connection.OwesAnswer);
    }

    // Usually the sandbox's process, which outlives the others.
    private string? Directory => field ??= processes() is [_, ..] all ? $"/proc/{all.Min()}" : null;
}

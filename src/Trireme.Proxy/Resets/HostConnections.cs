using System.Net;
using System.Net.Sockets;
using Trireme.Api.Validation;
using Trireme.Component.Kernel;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Resets;

/// <summary>What comes of a new connection to a backend.</summary>
internal enum Knock
{
    Accepted,
    Refused,
    Unanswered,
}

/// <summary>The TCP connections that pass this node; replaced in tests.</summary>
internal interface IHostConnections
{
    /// <summary>Those that were translated; none when they cannot be told.</summary>
    Task<IReadOnlyList<TcpFlow>> ReadAsync(CancellationToken cancellationToken);

    /// <summary>Connects, and hangs up.</summary>
    Task<Knock> KnockAsync(IPEndPoint backend, CancellationToken cancellationToken);

    /// <summary>Ends these. Null when it was done, else the first complaint.</summary>
    Task<string?> ResetAsync(IReadOnlyList<TcpFlow> flows, CancellationToken cancellationToken);
}

/// <summary>The real host.</summary>
/// <remarks>
/// Forgetting a flow tells its client nothing: only his next packet goes to another backend, which answers with a reset. Who just waits for an answer sends none. So
/// the kernel is asked to abort his socket, in whichever namespace of this machine it is. Forgetting is for clients elsewhere, and for those who still try to connect:
/// their next try gets to a backend that lives.
/// </remarks>
internal sealed class HostConnections(TimeProvider time) : IHostConnections
{
    /// <summary>Enough for a second and a third try.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(2.5);

    /// <summary>The families that pods have. Each listing walks the kernel's whole table.</summary>
    public IReadOnlyList<AddressFamily> Families { get; init; } = [AddressFamily.InterNetwork, AddressFamily.InterNetworkV6];

    public async Task<IReadOnlyList<TcpFlow>> ReadAsync(CancellationToken cancellationToken)
    {
        var flows = new List<TcpFlow>();
        foreach (var family in Families.Select(f => f.Name().ToLowerInvariant()))
        {
            flows.AddRange(TcpFlow.Parse((await HostTools.RunAsync("conntrack", ["-L", "-f", family, "-p", "tcp", "--dst-nat"], null, cancellationToken)).Output));
        }

        return [.. flows.Distinct()];
    }

    public async Task<Knock> KnockAsync(IPEndPoint backend, CancellationToken cancellationToken)
    {
        using var late = new CancellationTokenSource(s_patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            using var socket = new Socket(backend.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(backend, either.Token);
            return Knock.Accepted;
        }
        catch (SocketException e)
        {
            // What is this machine's own trouble says nothing against the backend.
            return e.SocketErrorCode is SocketError.HostUnreachable or SocketError.NetworkUnreachable or SocketError.HostDown or SocketError.TimedOut ? Knock.Unanswered : Knock.Refused;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return Knock.Unanswered;
        }
    }

    public async Task<string?> ResetAsync(IReadOnlyList<TcpFlow> flows, CancellationToken cancellationToken)
    {
        var byClient = flows.Where(f => f.IsEstablished).ToLookup(f => f.Client.Address);
        string? first = null;
        foreach (var space in byClient.Count == 0 ? [] : (await PodLinks.ReadAsync(cancellationToken)).Select(p => (string?)p.Namespace).Prepend(null).Distinct())
        {
            var addresses = (await IpListing.ReadAsync("ip", [.. space is null ? [] : (string[])["-n", space], "address", "show"], cancellationToken))
                .SelectMany(l => l.Addresses()).Select(a => AddressRules.TryParse(a.Text("local"), out var address) ? address : null).OfType<IPAddress>().Distinct();

            // The kernel takes a filter of 64 KiB, and ss reads short lines only.
            foreach (var some in addresses.SelectMany(a => byClient[a]).Chunk(200))
            {
                var filter = string.Join(" or\n", some.Select(f => $"( src {f.Client} and dst {f.Destination} )"));
                string[] arguments = [.. space is null ? [] : (string[])["-N", space], "-K", "-H", "-n", "-t", "-F", "-", "state", "established"];
                var (complaint, _) = await HostTools.RunAsync("ss", arguments, filter + '\n', cancellationToken);
                first ??= complaint;
            }
        }

        var error = ConntrackTable.DeleteTcp(flows.Select(f => (f.Client, f.Destination)));
        return first ?? error;
    }
}

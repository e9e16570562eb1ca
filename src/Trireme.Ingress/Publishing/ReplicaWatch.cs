using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Ingress.Publishing;

/// <summary>Takes the slices of replicas that are dead out of service, and later away. One that lives writes its own again, so a mistake here mends itself.</summary>
/// <remarks>Replicas are asked at their ports and hold no leases: those would be writes for ever, and say less.</remarks>
internal sealed class ReplicaWatch(string node, Func<IPEndPoint, IPEndPoint> dial, VerdictFile verdicts, ILogger logger, TimeProvider time)
{
    private const int RoundsUntilUnready = 3;
    private const int RoundsUntilRemoved = 300;

    private static readonly TimeSpan s_patience = TimeSpan.FromMilliseconds(800);

    // By version: a replica that writes has a new start.
    private Dictionary<string, int> _silent = [];

    // Slices that were marked for a verdict that still stands, with the version that was marked.
    private readonly ConcurrentDictionary<NamespacedName, string> _markedForVerdict = [];

    /// <summary>One round; there is one each second.</summary>
    public async Task LookAsync(IApiClient client, IEnumerable<EndpointSlice> slices, CancellationToken cancellationToken)
    {
        var others = slices.Where(s => s.Endpoints is [{ } one] && one.NodeName != node).Take(4096).ToList();
        var suspected = others.Where(HasVerdict).Select(slice => NamespacedName.Of(slice)).ToHashSet();
        foreach (var cleared in _markedForVerdict.Keys.Except(suspected))
        {
            _markedForVerdict.TryRemove(cleared, out _);
        }

        var answers = await Task.WhenAll(others.Select(s => AnswersAsync(s, cancellationToken)));
        var silent = others.Where((_, i) => !answers[i]).ToList();
        _silent = silent.Select(s => s.Metadata.ResourceVersion!).Distinct().ToDictionary(version => version, version => _silent.GetValueOrDefault(version) + 1);
        await Parallel.ForEachAsync(silent, new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken }, async (slice, token) =>
        {
            var (seen, rounds) = (slice.Metadata, _silent[slice.Metadata.ResourceVersion!]);
            try
            {
                if (rounds >= RoundsUntilRemoved)
                {
                    await client.DeleteAsync<EndpointSlice>(seen.Namespace, seen.Name!, new DeleteRequest(PreconditionResourceVersion: seen.ResourceVersion), token);
                }
                else if (rounds >= RoundsUntilUnready && slice.Endpoints![0] is { Conditions: not { Ready: false, Serving: false } } endpoint)
                {
                    await client.PatchAsync<EndpointSlice>(seen.Namespace, seen.Name!, Patch.Merge(Unready(slice, endpoint)), null, token);
                    if (suspected.Contains(NamespacedName.Of(slice)))
                    {
                        _markedForVerdict[NamespacedName.Of(slice)] = seen.ResourceVersion!;
                    }

                    logger.LogWarning("The replica on {Node} is not responding: marking {Slice} not ready", endpoint.NodeName, NamespacedName.Of(slice));
                }
            }
            catch (ExpectedException e)
            {
                logger.LogDebug("Failed to update {Slice}: {Reason}", NamespacedName.Of(slice), e.Message);
            }
        });
    }

    private static ReadOnlyMemory<byte> Unready(EndpointSlice slice, Endpoint endpoint) => GuardedPatch.Of(slice.Metadata, thisVersionOnly: true, beside: json =>
    {
        json.WriteStartArray("endpoints"u8);
        new Endpoint { Addresses = endpoint.Addresses, NodeName = endpoint.NodeName, Conditions = new() { Ready = false, Serving = false, Terminating = false } }.Write(json);
        json.WriteEndArray();
    });

    private bool HasVerdict(EndpointSlice slice) =>
        IPAddress.TryParse(slice.Endpoints![0].Addresses?.FirstOrDefault(), out var address) && verdicts.Current.Of(address) == Verdict.Unreachable;

    /// <summary>Whether the replica has made itself ready again since it was marked, which a hung one cannot do.</summary>
    /// <remarks>The fault may then be in this node's own link. More marks would keep drawing the ingress's address to this node.</remarks>
    private bool HasRefutedVerdict(EndpointSlice slice) =>
        _markedForVerdict.TryGetValue(NamespacedName.Of(slice), out var marked)
        && slice.Metadata.ResourceVersion != marked
        && slice.Endpoints![0].Conditions is { Ready: true };

    private async Task<bool> AnswersAsync(EndpointSlice slice, CancellationToken cancellationToken)
    {
        if (!IPAddress.TryParse(slice.Endpoints![0].Addresses?.FirstOrDefault(), out var address) || slice.Ports?.FirstOrDefault()?.Port is not (> 0 and <= ushort.MaxValue and { } port))
        {
            return false;
        }

        // The kernel of a hung node still accepts connections.
        if (HasVerdict(slice) && !HasRefutedVerdict(slice))
        {
            return false;
        }

        using var timeout = new CancellationTokenSource(s_patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            var target = dial(new IPEndPoint(address, port));
            using var socket = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(target, either.Token);
            return true;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            return false;
        }
    }
}

using System.Net;
using System.Text;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Cluster.Channels;

/// <summary>The text of a topic, if it has one, and the datastore's revision when it was read.</summary>
internal readonly record struct Instruction(string? Text, long Revision);

/// <summary>How a machine reads one <see cref="RolloutTopic"/> and reports on it.</summary>
internal abstract class RolloutChannel(TimeProvider time)
{
    // A Node that was deleted comes back without its annotations.
    private static readonly TimeSpan s_reportInterval = TimeSpan.FromMinutes(2);

    private readonly ChangeGate _reports = new(s_reportInterval, time);
    private int _failedReads;

    protected TimeProvider Time => time;

    public async Task<Instruction> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ReceiveAsync(cancellationToken);
        }
        catch
        {
            // The outage may be a restore, which loses the last report.
            _failedReads++;
            throw;
        }
    }

    /// <summary>Sends a report, unless it was sent recently.</summary>
    public async Task ReportAsync(string report, CancellationToken cancellationToken)
    {
        if (!_reports.IsUnchanged(report, _failedReads))
        {
            await SendAsync(report, cancellationToken);
            _reports.Settle();
        }
    }

    /// <summary>Returns when the instruction may have changed, and at least every 30 s.</summary>
    public abstract Task WaitAsync(long revision, CancellationToken cancellationToken);

    protected abstract Task<Instruction> ReceiveAsync(CancellationToken cancellationToken);

    protected abstract Task SendAsync(string report, CancellationToken cancellationToken);
}

/// <summary>A node reads the topic's ConfigMap and annotates its own Node.</summary>
internal sealed class NodeChannel(RolloutTopic topic, string machine, IApiClient client, TimeProvider time)
    : RolloutChannel(time)
{
    private static readonly TimeSpan s_resync = TimeSpan.FromSeconds(30);

    private readonly TopicReader _reader = new(topic, client);

    public override Task WaitAsync(long revision, CancellationToken cancellationToken) =>
        _reader.WaitForChangeAsync(revision, s_resync, Time, cancellationToken);

    protected override async Task<Instruction> ReceiveAsync(CancellationToken cancellationToken)
    {
        try
        {
            var (map, revision) = await _reader.ListAsync(cancellationToken);
            return new(topic.TextIn(map), revision);
        }
        catch (ApiException error) when (error.Code == HttpStatusCode.Forbidden)
        {
            // The roles of earlier releases allow only a get, and a rollback applies them again.
            return new(topic.TextIn(await topic.FindAsync(client, cancellationToken)), Revision: 0);
        }
    }

    protected override Task SendAsync(string report, CancellationToken cancellationToken) =>
        new NodeFacts(client, machine).SayAsync(
            new Dictionary<string, string?> { [topic.Annotation] = report },
            cancellationToken
        );
}

/// <summary>A witness reads the copy that the conductor keeps in etcd, and reports there.</summary>
internal sealed class WitnessChannel(RolloutTopic topic, string name, IRevisionedStore etcd, TimeProvider time)
    : RolloutChannel(time)
{
    // Cheaper than a watch of etcd, which reports progress every second.
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(5);

    public override Task WaitAsync(long revision, CancellationToken cancellationToken) =>
        Polling.NextAsync(s_pollInterval, Time, cancellationToken);

    protected override async Task<Instruction> ReceiveAsync(CancellationToken cancellationToken)
    {
        var (entry, revision) = await etcd.GetAsync(topic.WitnessKey, null, cancellationToken);
        return new(entry is null ? null : Encoding.UTF8.GetString(entry.Value.Span), revision.Value);
    }

    protected override Task SendAsync(string report, CancellationToken cancellationToken) =>
        etcd.WriteNoteAsync(topic.WitnessReports + name, report, cancellationToken);
}

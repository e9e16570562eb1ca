using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.FlowControl;

/// <summary>Says in the condition <c>Dangling</c> of each FlowSchema whether its priority level is missing: such a schema is passed over.</summary>
internal sealed class FlowSchemaConditions(IResourceReader reader, Loopback loopback, TimeProvider time, ILogger<FlowSchemaConditions> log) : IResourceObserver
{
    private const string Group = "flowcontrol.apiserver.k8s.io";
    private const string Schemas = "flowschemas";
    private const string Levels = "prioritylevelconfigurations";
    private const string Manager = "api-priority-and-fairness-config-consumer-v1";

    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(5);

    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    /// <inheritdoc/>
    public void OnChange(ResourceChangeType type, CachedObject obj) => _wake.Writer.TryWrite(true);

    /// <inheritdoc/>
    public void OnSynced() => _wake.Writer.TryWrite(true);

    /// <summary>Follows schemas and levels until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var schemas = reader.Subscribe(Group, Schemas, this);
        using var levels = reader.Subscribe(Group, Levels, this);
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await _wake.Reader.ReadAsync(cancellationToken);
                await ReportAsync(cancellationToken);
            }
            catch (Exception e)
            {
                // Requests are sorted without the conditions: nothing here is worth the server.
                log.Log(e is StoreUnavailableException or OperationCanceledException ? LogLevel.Debug : LogLevel.Warning, "The conditions of FlowSchemas stay for now: {Cause}", e.Message);
                await Task.Delay(s_retry, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                _wake.Writer.TryWrite(true);
            }
        }
    }

    private async Task ReportAsync(CancellationToken cancellationToken)
    {
        ApiStatusException? refusal = null;
        foreach (var cached in reader.HasSynced(Group, Levels) ? reader.List(Group, Schemas) : [])
        {
            var schema = ApiDocument.Parse(cached.Json.Span);
            var level = schema.Root.Find("spec", "priorityLevelConfiguration", "name")?.AsString() ?? "";
            var exists = reader.Get(Group, Levels, null, level) is not null;
            var condition = new ApiObject
            {
                ["type"] = "Dangling",
                ["status"] = exists ? "False" : "True",
                ["reason"] = exists ? "Found" : "NotFound",
                ["message"] = $"This FlowSchema references the PriorityLevelConfiguration object named \"{level}\" {(exists ? "and it exists" : "but there is no such object")}",
            };
            try
            {
                await loopback.ReportAsync(schema, Manager, condition, time.GetUtcNow(), cancellationToken);
            }
            catch (ApiStatusException e)
            {
                // A policy that refuses one does not keep the others from theirs.
                refusal ??= e;
            }
        }

        if (refusal is not null)
        {
            throw refusal;
        }
    }
}

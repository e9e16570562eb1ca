using System.Text.Json;
using Trireme.Client;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Redaction;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Monitoring;
using Trireme.Primitives;

namespace Trireme.Cluster.Support;

/// <summary>The limits of a support bundle.</summary>
/// <param name="Tail">Lines of each log.</param>
/// <param name="MaxBytes">Size of its files before compression.</param>
/// <param name="Timeout">Time for collecting and redacting.</param>
/// <param name="IsLocal">Whether to leave out other machines and API objects.</param>
public sealed record BundleOptions(int Tail, long MaxBytes, TimeSpan Timeout, bool IsLocal);

/// <summary>Collects a support bundle from this machine and, on a server, from the API and the others.</summary>
public sealed class SupportBundle(MachineDirectory directory, string machine, BundleOptions options, TimeProvider time)
{
    private const long MaxLogBytesOfMachine = 16 << 20;

    private readonly MachineReport _content = new([], []);

    /// <summary>Writes it as a gzipped tar archive.</summary>
    public async Task<BundleSummary> WriteAsync(Stream output, CancellationToken cancellationToken)
    {
        using var client = TryConnect(out var config);
        using var machines = new MachineClient(directory, time);
        var quorumTimeout = new[] { options.Timeout / 6, Membership.QuorumSurvey.DefaultTimeout }.Min();
        var cluster = client is null
            ? null
            : new ClusterSources(
                client,
                machines,
                stop => KnownMachine.ListAsync(directory, config!, client, time, stop),
                new ClusterStatusReader(client, directory, time) { QuorumTimeout = quorumTimeout }.ReadAsync
            );
        return await WriteAsync(output, cluster, cancellationToken);
    }

    internal async Task<BundleSummary> WriteAsync(
        Stream output,
        ClusterSources? cluster,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CancellationTokenSource(options.Timeout, time);
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);

        // Collecting ends after half of the time, which leaves the rest for redacting.
        var parts = new ReportBuilder(options.Timeout / 2, time, cancellationToken);
        var api = cluster is null ? null : new ApiCollector(cluster.Api, time);
        api?.AddTo(parts);
        List<KnownMachine> others = [];
        if (cluster is not null && !options.IsLocal)
        {
            parts.Add("status.json", async stop =>
                JsonSerializer.Serialize(await cluster.Status(stop), ClusterStatusJson.Default.ClusterStatus)
            );
            others.AddRange((await cluster.Machines(cancellationToken)).Where(known => known.Name != machine));
        }

        await CollectMachinesAsync(others, cluster?.Client, cancellationToken);
        var objects = await parts.FinishAsync();
        if (!options.IsLocal)
        {
            Include("cluster", objects);
        }

        var secrets = new KnownSecrets();
        secrets.Public.UnionWith([machine, .. MachineComponents.Order, .. others.Select(known => known.Name)]);
        MachineSecrets.AddTo(secrets, directory, time);
        var hasListedAll = api?.AddTo(secrets) == true;
        var archive = new BundleArchive(secrets, hasListedAll && !secrets.IsFull, time.GetUtcNow());
        var summary = archive.Write(output, _content, options.MaxBytes, stopping.Token);
        cancellationToken.ThrowIfCancellationRequested();
        return summary;
    }

    private ApiClient? TryConnect(out MachineConfig? config)
    {
        config = null;
        try
        {
            config = MachineConfig.TryLoad(directory);
            return config is { IsServer: true }
                ? KnownMachine.CreateAdminClient(directory, config, time)
                : throw new PhaseException("only a server can collect from the API and other machines");
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            _content.Missing["cluster"] = error.Message;
            return null;
        }
    }

    private async Task CollectMachinesAsync(
        List<KnownMachine> others,
        MachineClient? client,
        CancellationToken cancellationToken
    )
    {
        var json = DiagnosticsJson.Default;
        var logBytes = Math.Min(options.MaxBytes / 2 / (others.Count + 1), MaxLogBytesOfMachine);
        var request = new ReportRequest(options.Tail, logBytes, options.Timeout / 6);
        var body = JsonSerializer.Serialize(request, json.ReportRequest);
        var reports = others.Select(other => (other.Name, Report: AskAsync(other))).ToList();
        reports.Add((machine, LocalDiagnostics.ReportAsync(directory, machine, request, time, cancellationToken)));
        foreach (var (name, report) in reports)
        {
            try
            {
                Include($"machines/{name}", await report);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                _content.Missing[$"machines/{name}"] = error.Message;
            }
        }

        async Task<MachineReport> AskAsync(KnownMachine other) =>
            MachineClient.Parse(
                await client!.ReadAsync(
                    other.Address,
                    DiagnosticsServer.ReportPath,
                    body,
                    options.Timeout / 3,
                    cancellationToken
                ),
                json.MachineReport
            );
    }

    private void Include(string folder, MachineReport report)
    {
        foreach (var (name, text) in report.Files)
        {
            _content.Files[$"{folder}/{name}"] = text;
        }

        foreach (var (name, reason) in report.Missing)
        {
            _content.Missing[$"{folder}/{name}"] = reason;
        }
    }
}

/// <summary>What a server can ask besides its own disk.</summary>
internal sealed record ClusterSources(
    IApiClient Api,
    MachineClient Client,
    Func<CancellationToken, Task<IReadOnlyList<KnownMachine>>> Machines,
    Func<CancellationToken, Task<ClusterStatus>> Status
);

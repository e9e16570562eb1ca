using System.Security.Cryptography;
using System.Text;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Applications;

/// <summary>Installs and upgrades releases with the workstation's Helm, of version 3 or 4.</summary>
internal sealed class ChartInstaller(string program, string kubeconfig, string context, TimeProvider time)
{
    private static readonly TimeSpan s_queryTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_shortestRunLimit = TimeSpan.FromMinutes(20);

    private readonly ReleaseRecords _records = new(kubeconfig, context, time);

    /// <summary>False too if the cluster does not answer.</summary>
    public async Task<bool> IsCurrentAsync(ChartApplication chart, CancellationToken stop) =>
        await StatusAsync(chart, stop) is { Succeeded: true } status
        && HelmRelease.Parse(status.Output) is { IsDeployed: true } release
        && release.Description == FingerprintOf(chart);

    /// <summary>Null too if the cluster does not answer.</summary>
    public async Task<PendingRelease?> FindPendingAsync(ChartApplication chart, CancellationToken stop)
    {
        var status = await StatusAsync(chart, stop);
        if (!status.Succeeded || HelmRelease.Parse(status.Output) is not { IsPending: true } release)
        {
            return null;
        }

        try
        {
            return await ExamineAsync(chart, release, stop);
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            // The plan must still be able to repair the machines. The install asks again, and reports the failure.
            return null;
        }
    }

    /// <summary>Recovers the release if an earlier run abandoned it, and upgrades it.</summary>
    /// <exception cref="PhaseException">Another Helm may be at work on it.</exception>
    public async Task<ProcessResult> InstallAsync(ChartApplication chart, CancellationToken stop)
    {
        var status = await StatusAsync(chart, stop);
        var isNew = status.Errors.Contains("release: not found", StringComparison.Ordinal);
        if (!status.Succeeded && !isNew)
        {
            return status;
        }

        var release = status.Succeeded ? HelmRelease.Parse(status.Output) : null;
        if (release is { IsPending: true })
        {
            if (await ExamineAsync(chart, release, stop) is { IsAbandoned: false } pending)
            {
                throw new PhaseException(pending.Message);
            }

            await _records.MarkFailedAsync(chart, release, stop);
        }

        return await UpgradeAsync(chart, release, stop);
    }

    // A release's description holds it, so a manual upgrade or rollback shows as a difference.
    private static string FingerprintOf(ChartApplication chart)
    {
        var isLocal = Path.IsPathRooted(chart.Chart);
        string[] chartFiles = Directory.Exists(chart.Chart)
            ? [.. Directory.GetFiles(chart.Chart, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)]
            : [chart.Chart];
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.UTF8.GetBytes(isLocal ? "" : $"{chart.Repository} {chart.Chart} {chart.Version}"));
        foreach (var file in isLocal ? chartFiles.Concat(chart.Values) : chart.Values)
        {
            hash.AppendData(SHA256.HashData(File.ReadAllBytes(file)));
        }

        return $"trireme cluster apply {Convert.ToHexStringLower(hash.GetHashAndReset(), 0, 12)}";
    }

    private async Task<ProcessResult> UpgradeAsync(ChartApplication chart, HelmRelease? release, CancellationToken stop)
    {
        var help = await new ChildProcess(program, ["upgrade", "--help"], s_queryTimeout).RunAsync(stop);
        if (!help.Succeeded)
        {
            return help;
        }

        // The timeout starts again for each hook, for the release and for its rollback.
        var runLimit = TimeSpan.FromTicks(Math.Max(s_shortestRunLimit.Ticks, 4 * chart.Timeout.Ticks));

        // After SIGTERM Helm rolls back, and waits for that. Killed, it would leave the release pending.
        var gracePeriod = chart.Timeout + s_queryTimeout;
        var mark = new RunMark((release?.Revision ?? 0) + 1, runLimit + gracePeriod);

        // Helm 4 fails with this flag on a release that it applies on the client.
        var usesServerSideApply = release is null or { IsUninstalled: true } or { UsesServerSideApply: true };
        string?[] arguments =
        [
            "upgrade",
            "--install",
            "--create-namespace",
            "--reset-values",
            Has("--rollback-on-failure") ? "--rollback-on-failure" : "--atomic",
            usesServerSideApply && Has("--force-conflicts") ? "--force-conflicts" : null,
            Has("--labels") ? $"--labels={mark.ToLabel()}" : null,
            $"--timeout={(long)chart.Timeout.TotalSeconds}s",
            $"--description={FingerprintOf(chart)}",
            chart.Repository is null ? null : $"--repo={chart.Repository}",
            chart.Version is null ? null : $"--version={chart.Version}",
            // helm reads this flag as a line of CSV.
            .. chart.Values.Select(file => $"--values=\"{file.Replace("\"", "\"\"", StringComparison.Ordinal)}\""),
            "--",
            chart.Name,
            chart.Chart,
        ];
        var helm = new ChildProcess(program, [.. TargetOf(chart), .. arguments.OfType<string>()], runLimit)
        {
            GracePeriod = gracePeriod,
        };
        return await helm.RunAsync(stop);

        bool Has(string flag) => help.Output.Contains($" {flag} ", StringComparison.Ordinal);
    }

    private async Task<PendingRelease> ExamineAsync(ChartApplication chart, HelmRelease release, CancellationToken stop)
    {
        var rollback = $"helm {string.Join(' ', TargetOf(chart))} rollback {chart.Name} REVISION";
        return new(chart, release, await _records.RemainingTimeAsync(chart, release, stop), rollback);
    }

    private Task<ProcessResult> StatusAsync(ChartApplication chart, CancellationToken stop)
    {
        string[] arguments = [.. TargetOf(chart), "status", "--output=json", chart.Name];
        return new ChildProcess(program, arguments, s_queryTimeout).RunAsync(stop);
    }

    private string[] TargetOf(ChartApplication chart) =>
        [$"--kubeconfig={kubeconfig}", $"--kube-context={context}", $"--namespace={chart.Namespace}"];
}

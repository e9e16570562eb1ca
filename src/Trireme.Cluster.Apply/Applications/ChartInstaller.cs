using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Applications;

/// <summary>Installs and upgrades releases with the workstation's Helm, of version 3 or 4.</summary>
internal sealed class ChartInstaller(string program, string kubeconfig, string context, TimeProvider time)
{
    private static readonly TimeSpan s_queryTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_shortestRunLimit = TimeSpan.FromMinutes(20);

    /// <summary>False too if the cluster does not answer.</summary>
    public async Task<bool> IsCurrentAsync(ChartApplication chart, CancellationToken stop)
    {
        var status = await StatusAsync(chart, stop);
        if (
            !status.Succeeded
            || HelmRelease.Parse(status.Output) is not { IsDeployed: true } release
            || !ChartFingerprint.Of(chart).Matches(release)
        )
        {
            return false;
        }

        try
        {
            using var client = await ConnectAsync(stop);
            return !await new ReleaseObjects(client, chart).IsAnyMissingAsync(release, stop);
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return false;
        }
    }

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
            using var client = await ConnectAsync(stop);
            return await ExamineAsync(client, chart, release, stop);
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

        using var client = await ConnectAsync(stop);
        var release = status.Succeeded ? HelmRelease.Parse(status.Output) : null;
        if (release is { IsPending: true })
        {
            if (await ExamineAsync(client, chart, release, stop) is { IsAbandoned: false } pending)
            {
                throw new PhaseException(pending.Message);
            }

            await new ReleaseRecords(client, time).MarkFailedAsync(chart, release, stop);
        }

        // Helm undoes an install by deleting all its objects, even those that were there before.
        var isInstall = release is null or { IsUninstalled: true } or { NeedsInstallHooks: true };
        var mayUndo = !isInstall || !await new ReleaseObjects(client, chart).HasAnyToLoseAsync(stop);
        return await RunAsync(chart, release, isInstall, mayUndo, stop);
    }

    private async Task<ProcessResult> RunAsync(
        ChartApplication chart,
        HelmRelease? release,
        bool isInstall,
        bool mayUndo,
        CancellationToken stop
    )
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
        var usesServerSideApply = isInstall || release is { UsesServerSideApply: true };
        var undoFlag = Has("--rollback-on-failure") ? "--rollback-on-failure" : "--atomic";
        string[] verb = release is { NeedsInstallHooks: true }
            ? ["install", "--replace"]
            : ["upgrade", "--install", "--reset-values"];
        string?[] arguments =
        [
            .. verb,
            "--create-namespace",
            mayUndo ? undoFlag : "--wait",
            usesServerSideApply && Has("--force-conflicts") ? "--force-conflicts" : null,
            Has("--labels") ? $"--labels={mark.ToLabel()}" : null,
            $"--timeout={(long)chart.Timeout.TotalSeconds}s",
            $"--description={ChartFingerprint.Of(chart).Description}",
            chart.Repository is null ? null : $"--repo={chart.Repository}",
            chart.Version is null ? null : $"--version={chart.Version}",
            // helm reads this flag as a line of CSV.
            .. chart.Values.Select(file => $"--values=\"{file.Replace("\"", "\"\"", StringComparison.Ordinal)}\""),
            "--",
            chart.Name,
            chart.Chart,
        ];

        // Helm 3 prefers a local directory to the repository's chart of the same name.
        var empty = chart.Repository is null ? null : Directory.CreateTempSubdirectory("trireme-helm-");
        try
        {
            var helm = new ChildProcess(program, [.. TargetOf(chart), .. arguments.OfType<string>()], runLimit)
            {
                GracePeriod = gracePeriod,
                WorkingDirectory = empty?.FullName,
            };
            return await helm.RunAsync(stop);
        }
        finally
        {
            empty?.Delete(recursive: true);
        }

        bool Has(string flag) => help.Output.Contains($" {flag} ", StringComparison.Ordinal);
    }

    private async Task<PendingRelease> ExamineAsync(
        ApiClient client,
        ChartApplication chart,
        HelmRelease release,
        CancellationToken stop
    )
    {
        var remaining = await new ReleaseRecords(client, time).RemainingTimeAsync(chart, release, stop);
        return new(chart, release, remaining, $"helm {string.Join(' ', TargetOf(chart))}");
    }

    private async Task<ApiClient> ConnectAsync(CancellationToken stop) =>
        ApiClient.Create(
            await Kubeconfig.Load(kubeconfig).SignInAsync(context, stop),
            NullLoggerFactory.Instance,
            time,
            ProductVersion.UserAgent("cluster-apply")
        );

    private Task<ProcessResult> StatusAsync(ChartApplication chart, CancellationToken stop)
    {
        string[] arguments = [.. TargetOf(chart), "status", "--output=json", chart.Name];
        return new ChildProcess(program, arguments, s_queryTimeout).RunAsync(stop);
    }

    private string[] TargetOf(ChartApplication chart) =>
        [$"--kubeconfig={Path.GetFullPath(kubeconfig)}", $"--kube-context={context}", $"--namespace={chart.Namespace}"];
}

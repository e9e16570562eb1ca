using Trireme.Audit.Reading;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Applications;

/// <summary>Installs applications with the workstation's kubectl and helm. It keeps no record, and removes nothing.</summary>
internal sealed class ApplicationInstaller(string kubeconfig, string context, TimeProvider time)
{
    private const int ManifestAttempts = 5;

    private static readonly TimeSpan s_queryTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_applyTimeout = TimeSpan.FromMinutes(20);

    /// <summary>A name in PATH, or a path.</summary>
    public string Helm { get; init; } = "helm";

    private ChartInstaller Charts => new(Helm, kubeconfig, context, time);

    public static async Task<bool> HasToolAsync(string tool, CancellationToken stop) =>
        (await new ChildProcess(tool, ["version", "--help"], s_queryTimeout).RunAsync(stop)).Succeeded;

    /// <summary>False too if the cluster does not answer.</summary>
    public async Task<bool> IsCurrentAsync(Application application, CancellationToken stop) =>
        application is ChartApplication chart
            ? await Charts.IsCurrentAsync(chart, stop)
            : (await Kubectl("diff", (ManifestApplication)application, s_queryTimeout).RunAsync(stop)).Succeeded;

    /// <summary>The application's release, if a Helm run has not finished it.</summary>
    public async Task<PendingRelease?> FindPendingAsync(Application application, CancellationToken stop) =>
        application is ChartApplication chart ? await Charts.FindPendingAsync(chart, stop) : null;

    /// <exception cref="PhaseException">The tool failed.</exception>
    public async Task InstallAsync(Application application, CancellationToken stop)
    {
        var result = application is ChartApplication chart
            ? await Charts.InstallAsync(chart, stop)
            : await ApplyAsync((ManifestApplication)application, stop);
        if (!result.Succeeded)
        {
            throw new PhaseException($"{application.Tool} could not {application.Description}: {result.Error}");
        }
    }

    // Objects may need a definition or a webhook that the same manifests have just created.
    private async Task<ProcessResult> ApplyAsync(ManifestApplication manifests, CancellationToken stop)
    {
        for (var attempt = 1; ; attempt++)
        {
            var result = await Kubectl("apply", manifests, s_applyTimeout).RunAsync(stop);
            if (result.Succeeded || attempt == ManifestAttempts)
            {
                return result;
            }

            await Task.Delay(TimeSpan.FromSeconds(1 << attempt), time, stop);
        }
    }

    private ChildProcess Kubectl(string verb, ManifestApplication manifests, TimeSpan timeout)
    {
        string[] source = ManifestLoader.FindKustomization(manifests.Path) is not null
            ? [$"--kustomize={manifests.Path}"]
            : ["--recursive", $"--filename=\"{manifests.Path.Replace("\"", "\"\"", StringComparison.Ordinal)}\""];
        string[] space = manifests.Namespace is null ? [] : [$"--namespace={manifests.Namespace}"];
        string[] ownership = ["--server-side", "--force-conflicts", "--field-manager=trireme-cluster-apply"];
        return new(
            "kubectl",
            [$"--kubeconfig={kubeconfig}", $"--context={context}", verb, .. ownership, .. source, .. space],
            timeout
        );
    }
}

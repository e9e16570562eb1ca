using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Applications;

/// <summary>Installs applications with the workstation's kubectl and helm. It keeps no record, and removes nothing.</summary>
internal sealed class ApplicationInstaller(string kubeconfig, string context, TimeProvider time)
{
    private const int ManifestAttempts = 5;

    private static readonly TimeSpan s_queryTimeout = TimeSpan.FromMinutes(1);

    // helm waits five minutes for a release, and as long for its rollback.
    private static readonly TimeSpan s_installTimeout = TimeSpan.FromMinutes(20);

    public static async Task<bool> HasToolAsync(string tool, CancellationToken stop) =>
        (await new ChildProcess(tool, ["version", "--help"], s_queryTimeout).RunAsync(stop)).Succeeded;

    /// <summary>False too if the cluster does not answer.</summary>
    public async Task<bool> IsCurrentAsync(Application application, CancellationToken stop)
    {
        if (application is not ChartApplication chart)
        {
            return (await Kubectl("diff", (ManifestApplication)application, s_queryTimeout).RunAsync(stop)).Succeeded;
        }

        var status = await Helm(["status", "--output=json", chart.Name], chart, s_queryTimeout).RunAsync(stop);
        var info = status.Succeeded ? ApiNode.Parse(status.Output)["info"]?.AsObject() : null;
        return info?.GetString("status") == "deployed" && info.GetString("description") == FingerprintOf(chart);
    }

    /// <exception cref="PhaseException">The tool failed.</exception>
    public async Task InstallAsync(Application application, CancellationToken stop)
    {
        var result = application is ChartApplication chart
            ? await UpgradeAsync(chart, stop)
            : await ApplyAsync((ManifestApplication)application, stop);
        if (!result.Succeeded)
        {
            throw new PhaseException($"{application.Tool} could not {application.Description}: {result.LastErrorLine}");
        }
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

    private Task<ProcessResult> UpgradeAsync(ChartApplication chart, CancellationToken stop)
    {
        string?[] arguments =
        [
            "upgrade",
            "--install",
            "--create-namespace",
            "--reset-values",
            "--atomic",
            $"--description={FingerprintOf(chart)}",
            chart.Repository is null ? null : $"--repo={chart.Repository}",
            chart.Version is null ? null : $"--version={chart.Version}",
            // helm reads this flag as a line of CSV.
            .. chart.Values.Select(file => $"--values=\"{file.Replace("\"", "\"\"", StringComparison.Ordinal)}\""),
            "--",
            chart.Name,
            chart.Chart,
        ];
        return Helm(arguments.OfType<string>(), chart, s_installTimeout).RunAsync(stop);
    }

    // Objects may need a definition or a webhook that the same manifests have just created.
    private async Task<ProcessResult> ApplyAsync(ManifestApplication manifests, CancellationToken stop)
    {
        for (var attempt = 1; ; attempt++)
        {
            var result = await Kubectl("apply", manifests, s_installTimeout).RunAsync(stop);
            if (result.Succeeded || attempt == ManifestAttempts)
            {
                return result;
            }

            await Task.Delay(TimeSpan.FromSeconds(1 << attempt), time, stop);
        }
    }

    private ChildProcess Helm(IEnumerable<string> arguments, ChartApplication chart, TimeSpan timeout) =>
        new(
            "helm",
            [$"--kubeconfig={kubeconfig}", $"--kube-context={context}", $"--namespace={chart.Namespace}", .. arguments],
            timeout
        );

    private ChildProcess Kubectl(string verb, ManifestApplication manifests, TimeSpan timeout)
    {
        string[] source = File.Exists(Path.Combine(manifests.Path, "kustomization.yaml"))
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

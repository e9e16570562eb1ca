using System.Text;
using System.Text.Json;
using Trireme.Api;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Redaction;
using Trireme.Component.Logging;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Collects this machine's part of a support bundle. Only what is listed here is included.</summary>
internal sealed class MachineCollector(MachineDirectory directory, MachineLogs logs, TimeProvider time)
{
    private const int MaxFileLength = 1 << 20;

    private static readonly string[] s_hostFiles =
    [
        "/etc/os-release",
        "/etc/resolv.conf",
        "/proc/cgroups",
        "/proc/loadavg",
        "/proc/meminfo",
        "/proc/uptime",
        "/proc/version",
    ];

    /// <summary>Adds what only a running supervisor knows.</summary>
    public Action<ReportBuilder>? AddLiveState { get; init; }

    public async Task<MachineReport> CollectAsync(ReportRequest request, CancellationToken cancellationToken)
    {
        var parts = new ReportBuilder(request.Timeout, time, cancellationToken);
        parts.Add("version.txt", () => $"Trireme {ProductVersion.Trireme}\nClock: {time.GetUtcNow():O}\n");
        parts.Add("settings.yaml", () => MachineSecrets.AllowedSettings(Config()));
        parts.Add("certificates.json", Certificates);
        parts.Add("endpoints.json", stop => File.ReadAllTextAsync(directory.Endpoints, stop));
        AddLiveState?.Invoke(parts);
        foreach (var file in s_hostFiles)
        {
            parts.Add($"host/{Path.GetFileName(file)}", stop => File.ReadAllTextAsync(file, stop));
        }

        AddCommand("addresses", "ip", "-s", "address");
        AddCommand("routes", "ip", "route", "show", "table", "all");
        AddCommand("nftables", "nft", "list", "ruleset");
        AddCommand("listeners", "ss", "-lntu");
        AddCommand("disk", "df", "--output=size,avail,pcent,ipcent,fstype,target", "-h", "/", directory.Root);
        AddCommand("kernel", "dmesg", "--level=emerg,alert,crit,err,warn");

        var components = logs.Components().Where(new LogQuery([]).Includes).ToList();
        foreach (var component in components)
        {
            var maxBytes = request.LogBytes / components.Count;
            parts.Add($"logs/{component}.log", stop => ReadLogAsync(component, request.Tail, maxBytes, stop));
        }

        var report = await parts.FinishAsync();

        // On its own thread, because the supervisor's heartbeats share the thread pool.
        await Task.Factory.StartNew(
            () => Redact(report, components, cancellationToken),
            cancellationToken,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        return report;

        void AddCommand(string name, string program, params string[] arguments) =>
            parts.Add($"host/{name}.txt", async stop =>
            {
                var result = await new ChildProcess(program, arguments, request.Timeout).RunAsync(stop);
                return result.Succeeded
                    ? LastLines(result.Output.Split('\n'), MaxFileLength)
                    : throw new IOException(result.FirstErrorLine);
            });
    }

    private static string LastLines(IReadOnlyList<string> lines, long maxBytes)
    {
        var first = lines.Count;
        while (first > 0 && (maxBytes -= Encoding.UTF8.GetByteCount(lines[first - 1]) + 1) >= 0)
        {
            first--;
        }

        var note = first > 0 ? $"[{first} earlier lines exceed the size limit]\n" : "";
        return note + string.Concat(lines.Skip(first).Select(line => line + "\n"));
    }

    private MachineConfig Config() =>
        MachineConfig.TryLoad(directory) ?? throw new IOException("config.yaml is missing");

    private string Certificates() =>
        JsonSerializer.Serialize(
            CertificateInventory.Read(directory, Config(), time.GetUtcNow()),
            DiagnosticsJson.Default.CertificateInventory
        );

    private async Task<string> ReadLogAsync(string component, int tail, long maxBytes, CancellationToken stop)
    {
        var lines = new List<string>();
        await foreach (var entry in logs.ReadAsync(new LogQuery([component], Tail: tail), stop))
        {
            // The access log is about the applications' users. A truncated line may end in half a secret.
            if (entry?.Component == component && !entry.Line.Contains(" access client=", StringComparison.Ordinal))
            {
                var isTruncated = entry.Line.EndsWith(LogFileReader.Truncated, StringComparison.Ordinal);
                lines.Add(isTruncated ? "[line too long]" : entry.Line);
            }
        }

        return LastLines(lines, maxBytes);
    }

    private void Redact(MachineReport report, List<string> components, CancellationToken cancellationToken)
    {
        var secrets = new KnownSecrets();
        secrets.Public.UnionWith([logs.Machine, .. components]);
        foreach (var source in MachineSecrets.AddTo(secrets, directory, time))
        {
            report.Missing[source] = "unreadable, so its values are masked only by pattern";
        }

        foreach (var (name, text) in report.Files.ToList())
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                report.Files[name] = FileRedaction.Apply(name, text, secrets.Redact);
            }
            catch (FormatException)
            {
                report.Files.Remove(name);
                report.Missing[name] = "not valid JSON";
            }
        }

        foreach (var (name, reason) in report.Missing.ToList())
        {
            report.Missing[name] = secrets.Redact(reason);
        }
    }
}

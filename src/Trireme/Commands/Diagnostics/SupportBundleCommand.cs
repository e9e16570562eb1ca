using System.CommandLine;
using Trireme.Api;
using Trireme.Cluster;
using Trireme.Cluster.Support;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Diagnostics;

/// <summary><c>trireme support-bundle</c>: logs and state in one archive, without secrets.</summary>
internal sealed class SupportBundleCommand
{
    private readonly Option<string?> _file = new("--file", "-f")
    {
        Description = "Archive to create, or - for standard output; trireme-support-TIME.tar.gz by default",
        HelpName = "FILE",
    };
    private readonly Option<bool> _local = new("--local") { Description = "Leave out other machines and API objects" };
    private readonly Option<int> _tail = new("--tail")
    {
        Description = "Lines of each log",
        HelpName = "N",
        DefaultValueFactory = _ => 5000,
    };
    private readonly Option<string> _size = new("--max-size")
    {
        Description = "Size limit before compression",
        HelpName = "SIZE",
        DefaultValueFactory = _ => "64Mi",
    };
    private readonly Option<string> _timeout = new("--timeout")
    {
        Description = "Time limit; what takes longer is listed as missing",
        HelpName = "DURATION",
        DefaultValueFactory = _ => "2m",
    };
    private readonly Option<string> _directory = MachineOptions.DataDirectory();

    public static Command Create() => new SupportBundleCommand().Build();

    private static async Task<BundleSummary> SaveAsync(
        SupportBundle bundle,
        string path,
        CancellationToken cancellationToken
    )
    {
        if (path == "-")
        {
            return Console.IsOutputRedirected
                ? await bundle.WriteAsync(PipeOutput.Stream, cancellationToken)
                : throw new UsageException("--file - writes an archive: redirect standard output");
        }

        if (Path.Exists(path))
        {
            throw new PhaseException($"{path} already exists: choose another name with --file");
        }

        var options = new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            BufferSize = 0,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        };
        await using var file = new FileStream(path, options);
        try
        {
            return await bundle.WriteAsync(file, cancellationToken);
        }
        catch
        {
            File.Delete(path);
            throw;
        }
    }

    private Command Build() =>
        new Command("support-bundle", "Collect logs and cluster state in an archive, without secrets")
        {
            _file,
            _local,
            _tail,
            _size,
            _timeout,
            _directory,
        }.Runs(RunAsync);

    private async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var options = OptionsOf(parsed);
        var time = MachineClock.Time;
        var path = parsed.GetValue(_file) ?? $"trireme-support-{time.GetUtcNow():yyyyMMdd-HHmmss}.tar.gz";
        if (path.Length == 0)
        {
            throw new UsageException("--file must not be empty");
        }

        var directory = MachineOptions.Directory(parsed, _directory);
        var bundle = new SupportBundle(directory, DiagnosedMachine.NameOf(directory), options, time);
        var summary = await SaveAsync(bundle, path, cancellationToken);
        var report = path == "-" ? Console.Error : Console.Out;
        foreach (var group in summary.Missing.GroupBy(missing => missing.Value, missing => missing.Key))
        {
            var more = group.Count() > 3 ? $" and {group.Count() - 3} more" : "";
            report.WriteLine(
                TerminalText.Escape($"Not collected: {string.Join(", ", group.Take(3))}{more}: {group.Key}")
            );
        }

        if (!summary.KnewAllSecrets)
        {
            report.WriteLine(
                "Not all Secrets could be read, so masking relied on the machines' copies and on patterns."
            );
        }

        report.WriteLine($"Wrote {summary.Files} files to {(path == "-" ? "standard output" : path)}.");
        report.WriteLine("They contain names, labels and addresses. Review them before you share them.");
        return ExitCode.Done;
    }

    private BundleOptions OptionsOf(ParseResult parsed)
    {
        if (parsed.GetValue(_tail) is < 0 or > 100_000)
        {
            throw new UsageException("--tail must be between 0 and 100000");
        }

        if (!Quantity.TryParse(parsed.GetRequiredValue(_size), out var bytes) || bytes is < 1 << 20 or > 1 << 30)
        {
            throw new UsageException("--max-size must be between 1Mi and 1Gi");
        }

        if (
            !GoDuration.TryParse(parsed.GetRequiredValue(_timeout), out var timeout)
            || timeout.TotalSeconds is < 10 or > 3600
        )
        {
            throw new UsageException("--timeout must be between 10s and 1h");
        }

        return new BundleOptions(parsed.GetValue(_tail), (long)bytes, timeout, parsed.GetValue(_local));
    }
}

using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Health;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Upgrades;
using Trireme.Output;
using Trireme.Primitives.Processes;

namespace Trireme.Commands.Operations;

/// <summary>Selects and verifies the source of an upgrade: a release, another binary or this one.</summary>
internal sealed class UpgradeSource
{
    public Option<string?> Program { get; } =
        new("--program") { Description = "Binary to upgrade to; this one by default", HelpName = "FILE" };

    public Option<string?> Release { get; } =
        new("--release")
        {
            Description = "Release directory or tarball to upgrade to, with its engines",
            HelpName = "PATH",
        };

    public Option<string?> Key { get; } =
        new("--key")
        {
            Description = "Public key that must have signed the release; trusted keys still apply",
            HelpName = "FILE",
        };

    /// <summary>Replaces this process with another binary.</summary>
    public static async Task HandOverAsync(
        PhaseContext context,
        string binary,
        IReadOnlyList<string> arguments,
        CancellationToken cancellationToken
    )
    {
        await PrepareSwitchAsync(context, binary, cancellationToken);
        ProgramImage.Become(Path.GetFullPath(binary), arguments);
    }

    /// <summary>Rejects flags that contradict each other.</summary>
    public void Validate(ParseResult parsed)
    {
        if (parsed.GetValue(Release) is not null && parsed.GetValue(Program) is not null)
        {
            throw new UsageException("Use either --release or --program");
        }

        if (parsed.GetValue(Key) is not null && parsed.GetValue(Release) is null)
        {
            throw new UsageException("--key needs --release, because a binary alone has no signature");
        }
    }

    /// <summary>
    /// Calls <paramref name="run"/> if this binary is the target. Otherwise it runs the target with
    /// <paramref name="arguments"/>, because each version has its own checks.
    /// </summary>
    public async Task<ExitCode> RunAsync(
        ParseResult parsed,
        PhaseContext context,
        string[] arguments,
        Func<UpgradePayload, UpgradeStaging, Task<ExitCode>> run,
        CancellationToken cancellationToken
    )
    {
        var trust = new ReleaseTrust(context.Admin());
        if (parsed.GetValue(Program) is { } program)
        {
            var hash = File.Exists(program) ? ProgramHash.Of(program) : null;
            if (hash is null)
            {
                throw new PhaseException($"{program} is not a readable file");
            }

            await context.Readiness.ReadAsync(stop => trust.CheckBinaryAsync(hash, stop), cancellationToken);
            await HandOverAsync(context, program, arguments, cancellationToken);
        }

        var own = new MachinePrograms(context.Directory).This;
        var orders = new UpgradeOrders(context.Admin());
        var order = (await context.Readiness.ReadAsync(orders.ReadAsync, cancellationToken)).Order;
        var payload = new UpgradePayload(order?.TargetWith(own) ?? new(own), new ProgramShelf(context.Directory));
        using var staging = new UpgradeStaging(context.Directory);
        if (parsed.GetValue(Release) is not { } path)
        {
            // No signature covers the engines that lie beside a binary.
            var needsSignature = await trust.CheckBinaryAsync(own.Hash, cancellationToken);
            payload.Add(CpuArchitecture.This, Programs.This()[0], withEngines: !needsSignature);
            return await run(payload, staging);
        }

        var key = parsed.GetValue(Key) is { } file ? Interruption.ReadInput(() => ReleaseKey.Read(file)) : null;
        var release = ReleaseFolder.Open(path, AcceptedKeys(await trust.ReadAsync(cancellationToken), key));
        var tarball = release.Find(ReleaseFormat.Tarball, CpuArchitecture.This)
            ?? throw new PhaseException($"{path} has no tarball for this server, which is {CpuArchitecture.This}");
        var binary = await staging.UnpackAsync(tarball, cancellationToken);
        if (ProgramHash.Of(binary) != own.Hash)
        {
            await PrepareSwitchAsync(context, binary, cancellationToken);
            return await RunOtherAsync(binary, arguments, path, key, cancellationToken);
        }

        payload.Add(CpuArchitecture.This, binary, withEngines: true);
        foreach (var architecture in CpuArchitecture.All.Except([CpuArchitecture.This]))
        {
            if (release.Find(ReleaseFormat.Tarball, architecture) is { } other)
            {
                payload.Add(architecture, await staging.UnpackAsync(other, cancellationToken), withEngines: true);
            }
        }

        Console.Error.WriteLine(
            release.Signer is { } signer
                ? $"Release {release.Version} is signed with the key {signer.Fingerprint}"
                : $"Release {release.Version}: no signature was checked, because the cluster trusts no key"
        );
        return await run(payload, staging);
    }

    // --key narrows the cluster's keys and never adds to them.
    private static IReadOnlyList<ReleaseKey> AcceptedKeys(IReadOnlyList<ReleaseKey> trusted, ReleaseKey? given)
    {
        if (given is null)
        {
            return trusted;
        }

        if (trusted.Count > 0 && trusted.All(key => key.Fingerprint != given.Fingerprint))
        {
            throw new PhaseException(
                $"The cluster does not trust the key {given.Fingerprint}: see 'trireme upgrade trust list'"
            );
        }

        return [given];
    }

    // A child process, so that this one can delete the unpacked files afterwards.
    private static async Task<ExitCode> RunOtherAsync(
        string binary,
        string[] arguments,
        string release,
        ReleaseKey? key,
        CancellationToken cancellationToken
    )
    {
        var help = await new ChildProcess(binary, ["upgrade", "apply", "--help"], TimeSpan.FromMinutes(1)).RunAsync(
            cancellationToken
        );
        if (!help.Succeeded)
        {
            throw new PhaseException($"The release's binary does not run on this machine: {help.FirstErrorLine}");
        }

        // b074c2c3 has no --release, and installs only itself.
        if (help.Output.Contains("--release", StringComparison.Ordinal))
        {
            string[] keyArguments = key is null ? [] : ["--key", "-"];
            arguments = [.. arguments, "--release", Path.GetFullPath(release), .. keyArguments];
        }

        var child = new ChildProcess(binary, arguments, TimeSpan.FromDays(7))
        {
            Input = key?.Pem,
            Inherit = StandardStreams.Output | StandardStreams.Error,
        };
        var result = await child.RunAsync(cancellationToken);
        return result.Outcome == ProcessOutcome.Exited
            ? (ExitCode)result.ExitCode
            : CommandFailure.Report(result.Errors);
    }

    private static async Task PrepareSwitchAsync(
        PhaseContext context,
        string binary,
        CancellationToken cancellationToken
    )
    {
        var path = Path.GetFullPath(binary);
        if (await StorageDowngrade.WhyNotAsync(context.Directory, path, cancellationToken) is { } why)
        {
            throw new PhaseException($"Cannot switch to {binary}: {why}");
        }

        await DowngradeNotices.PrintAsync(context, path, cancellationToken);
    }
}

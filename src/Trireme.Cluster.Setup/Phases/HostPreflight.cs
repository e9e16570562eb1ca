using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Preflight;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Phases;

/// <summary>Runs the preflight checks that change nothing on the host.</summary>
public static class HostPreflight
{
    private const string Swaps = "/proc/swaps";
    private const string SystemBus = "/run/dbus/system_bus_socket";

    private static readonly TimeSpan s_queryTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Checks this host for a machine's settings, and its clock against a reference time, if given.</summary>
    public static async Task<PreflightReport> RunAsync(
        MachineDirectory directory,
        MachineConfig config,
        TimeProvider time,
        DateTimeOffset? referenceTime,
        CancellationToken cancellationToken
    )
    {
        using var context = new PhaseContext(directory, config, NullLoggerFactory.Instance, time);
        PreflightFinding?[] findings =
        [
            HostClock.Skew(time.GetUtcNow(), referenceTime, "the reference clock"),
            .. PreflightPhase.Errors(context),
            .. await KernelFeatures.FindMissingAsync(config, context.FindProgram, cancellationToken),
            .. await HostWarningsAsync(context, cancellationToken),
            .. await NetworkWarningsAsync(context, config, cancellationToken),
        ];
        var packages = new HostPackages(config, context.FindProgram);
        return new(config.Name, config.RoleName, packages.Missing, [.. findings.OfType<PreflightFinding>()]);
    }

    internal static async Task<List<PreflightFinding>> HostWarningsAsync(
        PhaseContext context,
        CancellationToken cancellationToken
    )
    {
        var swaps = File.Exists(Swaps) ? await File.ReadAllLinesAsync(Swaps, cancellationToken) : [];
        var general = PreflightPhase.Warnings(
            context.Config,
            InterfaceAddress.All(),
            Environment.OSVersion.Version,
            swaps
        );
        var now = context.Time.GetUtcNow();
        var packages = new HostPackages(context.Config, context.FindProgram);
        PreflightFinding?[] findings =
        [
            .. general.Select(message => new PreflightFinding(PreflightFinding.Host, false, message, [])),
            ClockCheck.Problem(context.Directory, now) is { } invalid
                ? new PreflightFinding(HostClock.Check, false, invalid, [])
                : null,
            HostClock.Behind(now, File.GetLastWriteTimeUtc(Environment.ProcessPath!)),
            await HostClock.UnsynchronizedAsync(ServiceQuery(context, cancellationToken), packages.InstallCommand),
            packages.TarWarning(),
            context.Config.IsNode ? await AppArmorCheck.RunAsync(new("/"), cancellationToken) : null,
        ];
        return [.. findings.OfType<PreflightFinding>()];
    }

    /// <summary>Firewalls only cause warnings, because rules can be right in ways that are not recognised.</summary>
    internal static async Task<List<PreflightFinding>> NetworkWarningsAsync(
        PhaseContext context,
        MachineConfig config,
        CancellationToken cancellationToken
    )
    {
        var address = config.AdvertiseAddress;
        var link = InterfaceAddress.All().FirstOrDefault(a => a.Address.Equals(address))
            ?? new InterfaceAddress("", address, Flow.Only(address).PrefixLength);
        var flows = FlowTable.Of(
            config,
            link,
            hasCeph: context.FindProgram(config.IsNode ? "ceph-osd" : "ceph-mon") is not null
        );
        var services = ServiceQuery(context, cancellationToken);
        PreflightFinding?[] findings =
        [
            .. await FirewalldCheck.RunAsync(flows, link, services),
            .. await IptablesCheck.RunAsync(flows, link, Query(context, cancellationToken)),
            config.IsNode ? await NetworkManagerCheck.RunAsync(services) : null,
        ];
        return [.. findings.OfType<PreflightFinding>()];
    }

    // Without D-Bus these services do not run, and their clients would wait for it.
    private static HostQuery ServiceQuery(PhaseContext context, CancellationToken cancellationToken) =>
        File.Exists(SystemBus) && Environment.IsPrivilegedProcess
            ? Query(context, cancellationToken)
            : (_, _) => Task.FromResult<string?>(null);

    private static HostQuery Query(PhaseContext context, CancellationToken cancellationToken) =>
        async (program, arguments) =>
        {
            if (context.FindProgram(program) is not { } path)
            {
                return null;
            }

            var child = new ChildProcess(path, arguments, s_queryTimeout) { Environment = { ["LC_ALL"] = "C" } };
            return await child.RunAsync(cancellationToken) is { Succeeded: true } result ? result.Output : null;
        };
}

using Microsoft.Extensions.Logging;
using Trireme.Cluster.Daemons;
using Trireme.Component.Lifetime;
using Trireme.Component.Resources;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>Reconciles what protects the control plane outside the kubelet: disk space, systemd, udev and sysctls.</summary>
internal sealed class MachineProtection(
    MachineDirectory directory,
    Func<MachineConfig> config,
    TimeProvider time,
    ILogger logger
)
{
    private const long DatabaseHeadroom = 64 << 20;
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(5);

    private readonly SystemService _service = new(directory);
    private readonly MachineResources _capacity = MachineResources.Capacity();
    private bool _needsReload;
    private string? _lastError;

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.EveryAsync(s_period, time, RoundAsync, cancellationToken);

    /// <summary>Lets etcd's database grow for a while on a full disk. etcd preallocates only its write-ahead log.</summary>
    internal static void PreallocateDatabase(string etcdDirectory)
    {
        var database = new FileInfo(Path.Combine(etcdDirectory, "member", "snap", "db"));
        var isShort =
            database.Exists && DiskBlocks.AllocatedBytes(database.FullName) < database.Length + (DatabaseHeadroom / 2);

        // The last free space is left for the log's next segment.
        if (isShort && new DriveInfo(etcdDirectory).TotalFreeSpace > 4 * DatabaseHeadroom)
        {
            DiskBlocks.TryAllocate(database.FullName, database.Length + DatabaseHeadroom);
        }
    }

    private async Task RoundAsync(CancellationToken cancellationToken)
    {
        try
        {
            PreallocateDatabase(directory.Etcd);
            var isService = _service.RunsThisProcess;
            if (isService || (_service.OwnsHost && KernelTunables.OwnsKernel))
            {
                ConfigureHost(config());
            }

            if (isService)
            {
                await ConfigureServiceAsync(config(), cancellationToken);
            }

            _lastError = null;
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            if (_lastError != e.Message)
            {
                logger.LogWarning("The control plane's protection is incomplete: {Error}", e.Message);
            }

            _lastError = e.Message;
        }
    }

    private void ConfigureHost(MachineConfig current)
    {
        if (current is { IsNode: true, SetsKernelTunables: true } && KernelTunables.OwnsKernel)
        {
            KernelTunables.Ensure("/proc/sys");
        }

        if (File.Exists(new CephDirectory(directory).Cluster) && Directory.Exists("/run/udev"))
        {
            SystemService.EnsureFile(VolumeUdevRules.Path, VolumeUdevRules.Text);
        }
    }

    private async Task ConfigureServiceAsync(MachineConfig current, CancellationToken cancellationToken)
    {
        // Protecting nearly all memory would turn the service's page cache into OOM kills elsewhere.
        _needsReload |= _service.EnsureDropIns(
            Math.Min(
                current.Reserved(_capacity).MemoryBytes + CephComponents.ReservedBytes(directory),
                _capacity.MemoryBytes / 2
            )
        );
        if (_needsReload)
        {
            await SystemService.ReloadAsync(cancellationToken);
            _needsReload = false;
        }
    }
}

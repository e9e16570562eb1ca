using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Primitives;

namespace Trireme.Volumes.Nodes;

/// <summary>The life cycle of a node's Ceph clients: open, register, mount, close, release.</summary>
/// <remarks>Callers hold the volume's lock for every change. Any step may be interrupted.</remarks>
internal sealed class NodeVolumes(
    NodePluginOptions options,
    CephClient ceph,
    VolumeProbe probe,
    TimeProvider time,
    ILogger logger
)
{
    private readonly VolumeAccess _access = new(ceph);
    private readonly KernelClients _kernel = new(options, ceph);
    private readonly UserspaceClients _userspace = new(options, ceph, logger);
    private readonly FileSystems _fileSystems = new(ceph, options.Sync, logger);

    /// <summary>The clients whose probe is overdue.</summary>
    public ConcurrentDictionary<ClientDirectory, bool> Stalled { get; } = new();

    public ClientDirectory? FindReady(VolumeHandle volume) => ClientsOf(volume).Find(client => client.IsReady);

    /// <exception cref="CephException">Ceph did not answer, which proves nothing.</exception>
    public async Task<bool> IsFencedAsync(ClientDirectory client, CancellationToken cancellationToken) =>
        client.Address is not { } address
        || !await _access.IsRegisteredAsync(client.Volume, address, cancellationToken);

    /// <summary>Returns a working client of the volume, and opens one if necessary.</summary>
    public async Task<ClientDirectory> StageAsync(VolumeSpec spec, CancellationToken cancellationToken)
    {
        if (FindReady(spec.Handle) is { } existing)
        {
            var failure = await IsFencedAsync(existing, cancellationToken)
                ? "its client was fenced"
                : await probe.FindFailureAsync(existing, cancellationToken);
            if (failure is null)
            {
                return existing.IsRawBlock == spec.IsBlock
                    ? existing
                    : throw new IOException($"volume {spec.Handle} is in use with another volumeMode");
            }

            await RetireAsync(existing, failure, cancellationToken);
        }

        if (!(await _access.ReadAsync(spec.Handle, cancellationToken)).Nodes.Contains(options.NodeName))
        {
            throw NotAttached(spec.Handle);
        }

        try
        {
            return await OpenAsync(spec, mustBeAlone: false, cancellationToken);
        }
        catch (ReadOnlyMountException)
        {
            // A snapshot of a mounted volume has committed data in its journal, which only a writer can replay.
            var writer = await OpenAsync(spec with { IsReadOnly = false }, mustBeAlone: true, cancellationToken);
            await CloseAsync(writer, cancellationToken);
            return await OpenAsync(spec, mustBeAlone: false, cancellationToken);
        }
    }

    public async Task UnstageAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        foreach (var client in ClientsOf(volume))
        {
            await CloseAsync(client, cancellationToken);
        }
    }

    /// <summary>Takes a failed or abandoned client away from its pods, and closes it.</summary>
    public async Task RetireAsync(ClientDirectory client, string reason, CancellationToken cancellationToken)
    {
        if (client.IsReady)
        {
            logger.LogWarning("Volume {Volume} failed and is being unmounted: {Reason}", client.Volume, reason);
            client.IsReady = false;
        }

        if (client.IsRawBlock && client.FindDevice() is not null)
        {
            // Containers can still open this device number, so no other volume may get it before unstaging.
            VolumeCleanup.Abort(client);
            await VolumeCleanup.RemoveBindMountsAsync(client, cancellationToken);
            return;
        }

        await CloseAsync(client, cancellationToken);
    }

    public async Task ExpandAsync(VolumeHandle volume, long bytes, CancellationToken cancellationToken)
    {
        if (volume.Kind == VolumeKind.CephFs)
        {
            return;
        }

        if (FindReady(volume) is not { } client || client.FindDevice() is not { } device)
        {
            throw new IOException($"volume {volume} is not staged");
        }

        if (!client.UsesKernel && FileSystems.SizeOf(device) < bytes)
        {
            await _userspace.RefreshSizeAsync(client, device, cancellationToken);
        }

        if (FileSystems.SizeOf(device) < bytes)
        {
            throw new IOException($"the image of volume {volume} has not grown to {bytes} bytes yet");
        }

        if (client.FindReadOnlyDevice() is { } readOnlyDevice)
        {
            await LoopDevice.RefreshSizeAsync(readOnlyDevice, cancellationToken);
        }

        if (!client.IsRawBlock)
        {
            await FileSystems.GrowAsync(client, device, cancellationToken);
        }
    }

    private List<ClientDirectory> ClientsOf(VolumeHandle volume) =>
        ClientDirectory.List(options.KubeletRoot).FindAll(client => client.Volume == volume);

    private IOException NotAttached(VolumeHandle volume) =>
        new($"volume {volume} is not attached to node {options.NodeName}");

    private async Task<ClientDirectory> OpenAsync(
        VolumeSpec spec,
        bool mustBeAlone,
        CancellationToken cancellationToken
    )
    {
        var client = ClientDirectory.Create(options.KubeletRoot, spec.Handle);
        try
        {
            var address = await ConnectAsync(client, spec, cancellationToken);
            client.SaveAddress(address);

            // No I/O before this: only a registered client is fenced when the volume moves.
            if (
                !await _access.RegisterAsync(spec.Handle, options.NodeName, address, spec.IsReadOnly, cancellationToken)
            )
            {
                throw NotAttached(spec.Handle);
            }

            if (mustBeAlone && (await _access.ReadAsync(spec.Handle, cancellationToken)).Clients.Count > 1)
            {
                throw new IOException($"cannot replay the journal of volume {spec.Handle} while another node has it");
            }

            if (spec.Handle.Kind == VolumeKind.Rbd)
            {
                await SetUpDeviceAsync(client, spec, cancellationToken);
            }

            client.IsRawBlock = spec.IsBlock;
            client.IsWritable = MountEntry.At(client.Mount) is { IsWritable: true };
            client.IsReady = true;
            options.Health.Started();
            var kind = client.UsesKernel ? "kernel" : "userspace";
            logger.LogInformation("Staged volume {Volume} with {Kind} client {Address}", spec.Handle, kind, address);
            return client;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            if (e is not CephException && !client.UsesKernel && client.FindProcesses().Count == 0)
            {
                options.Health.FailedToStart();
            }

            await CloseAsync(client, cancellationToken);
            throw;
        }
    }

    private async Task<string> ConnectAsync(
        ClientDirectory client,
        VolumeSpec spec,
        CancellationToken cancellationToken
    )
    {
        if (options.UseKernelClients && await KernelClients.IsAvailableAsync(spec.Handle.Kind, cancellationToken))
        {
            try
            {
                client.UsesKernel = true;
                return await _kernel.OpenAsync(client, spec, cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e) && e is not CephException { IsTimeout: true })
            {
                logger.LogWarning("The kernel client cannot open volume {Volume}: {Error}", spec.Handle, e.Message);
                await VolumeCleanup.CloseAsync(client, graceful: false, time, cancellationToken);
                client.UsesKernel = false;
                if (!NodeTools.HasUserspaceClient(spec.Handle.Kind))
                {
                    throw;
                }
            }
        }

        return await _userspace.OpenAsync(client, spec, cancellationToken);
    }

    private async Task SetUpDeviceAsync(ClientDirectory client, VolumeSpec spec, CancellationToken cancellationToken)
    {
        var device = client.UsesKernel
            ? await KernelClients.PrepareDeviceAsync(client, cancellationToken)
            : await LoopDevice.AttachAsync(client.Export, spec.IsReadOnly, cancellationToken);
        if (spec.IsBlock)
        {
            return;
        }

        await _fileSystems.MountAsync(client, device, spec, cancellationToken);
        if (!client.UsesKernel)
        {
            // On a mounted device this sets autoclear: the device goes away with its last mount.
            await HostTool.RunAsync(["losetup", "--detach", device], cancellationToken);
        }
    }

    private async Task CloseAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        // This waits out a Ceph outage, to keep what the pod wrote last. The I/O of a fenced client fails instead.
        var isFlushed = await VolumeCleanup.FlushAsync(
            client,
            options.Sync,
            HostTool.IoTimeout,
            time,
            cancellationToken
        );
        var isClean = await VolumeCleanup.CloseAsync(client, isFlushed, time, cancellationToken);
        try
        {
            if (client.Address is { } address)
            {
                await _access.ReleaseAsync(client.Volume, address, isClean, cancellationToken);
                logger.LogInformation("Closed client {Address} of volume {Volume}", address, client.Volume);
            }

            client.Delete();
        }
        catch (CephException e)
        {
            // The directory stays, so the monitor retries.
            logger.LogDebug("Failed to release a client of volume {Volume}: {Error}", client.Volume, e.Message);
        }
    }
}

using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.Volumes.Controllers;

namespace Trireme.Volumes.Tests.Controllers;

/// <summary>The volume controllers over a real API and Ceph. It plays the controller manager's part.</summary>
public sealed class RunningControllers : IAsyncLifetime
{
    public const string Namespace = "default";

    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    public TestApi Api { get; } = new(TimeProvider.System);

    public LogLines Log { get; } = new();

    public CephClient Ceph { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Ceph = await CephWriter.ConnectAsync();
        _running = VolumeControllers.RunAsync(
            new(Api, Ceph, TimeProvider.System, new Random(1), new LoggerFactory([Log])),
            _stop.Token
        );
        await UntilAsync<VolumeSnapshotClass>(ReplicatedStorage.StorageClass, found => found is not null);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        await Api.DisposeAsync();
        Ceph.Dispose();
        _stop.Dispose();
    }

    public async Task<T> UntilAsync<T>(string name, Func<T?, bool> holds)
        where T : class, IKubernetesObject<T>
    {
        T? found = null;
        try
        {
            await Eventually.HoldsAsync(
                async () => holds(found = await Api.FindAsync<T>(Namespace, name, _stop.Token)),
                name
            );
            return found!;
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException(string.Join('\n', Log.All.Distinct()), e);
        }
    }

    public Task<T> PatchAsync<T>(string name, string json, string? subresource = null)
        where T : class, IKubernetesObject<T> =>
        Api.PatchAsync<T>(Namespace, name, Patch.Merge(Encoding.UTF8.GetBytes(json)), subresource, _stop.Token);

    public async Task DeleteAsync<T>(string name)
        where T : class, IKubernetesObject<T>
    {
        await Api.DeleteAsync<T>(Namespace, name, null, _stop.Token);
        await UntilAsync<T>(name, found => found is null);
    }

    /// <summary>Creates a claim of 4 MiB, and binds it to the volume that is provisioned.</summary>
    public async Task<VolumeHandle> ProvisionAsync(
        string name,
        string access = "ReadWriteOnce",
        TypedLocalObjectReference? source = null
    ) => await BindAsync(await ClaimAsync(name, access, source));

    public Task<PersistentVolumeClaim> ClaimAsync(string name, string access, TypedLocalObjectReference? source)
    {
        var claim = new PersistentVolumeClaim
        {
            Metadata = new()
            {
                Namespace = Namespace,
                Name = name,
                Annotations = new() { [LocalVolumes.WantedOf] = ReplicatedStorage.Driver },
            },
            Spec = new()
            {
                AccessModes = [access],
                StorageClassName = ReplicatedStorage.StorageClass,
                DataSource = source,
                Resources = new() { Requests = new() { ["storage"] = "4Mi" } },
            },
        };
        return Api.CreateAsync(claim, _stop.Token);
    }

    public async Task<VolumeHandle> BindAsync(PersistentVolumeClaim claim)
    {
        var name = claim.Metadata.Name!;
        var volumeName = VolumePlan.NameOf(claim);
        var volume = await UntilAsync<PersistentVolume>(volumeName, found =>
            found?.HasFinalizer(VolumeReclaim.Finalizer) == true
        );
        await PatchAsync<PersistentVolumeClaim>(
            name,
            $$"""{"metadata": {"annotations": {"{{VolumeClaims.BindCompleted}}": "yes"} } }"""
        );
        await PatchAsync<PersistentVolumeClaim>(name, $$"""{"spec": {"volumeName": "{{volumeName}}"} }""");
        await PatchAsync<PersistentVolumeClaim>(
            name,
            """{"status": {"phase": "Bound", "capacity": {"storage": "4Mi"}}}""",
            "status"
        );
        return VolumeContext.HandleOf(volume)!.Value;
    }

    public async Task ReleaseAsync(string claim, VolumeHandle volume)
    {
        Api.Remove<PersistentVolumeClaim>(Namespace, claim);
        await PatchAsync<PersistentVolume>(volume.Name, """{"metadata": {"finalizers": null}}""");
        await PatchAsync<PersistentVolume>(volume.Name, """{"status": {"phase": "Released"}}""", "status");
    }

    /// <summary>Creates an attachment, and waits for its success or error.</summary>
    public async Task<VolumeAttachment> AttachAsync(VolumeHandle volume, string node)
    {
        var name = $"{volume.Name}-{node}";
        var attachment = new VolumeAttachment
        {
            Metadata = new() { Name = name },
            Spec = new()
            {
                Attacher = ReplicatedStorage.Driver,
                NodeName = node,
                Source = new() { PersistentVolumeName = volume.Name },
            },
        };
        await Api.CreateAsync(attachment, _stop.Token);
        return await UntilAsync<VolumeAttachment>(name, found =>
            found?.Status is { Attached: true } or { AttachError: not null }
        );
    }

    internal async Task<VolumeSnapshot> SnapshotAsync(string claim)
    {
        var json = $$"""
            {
              "apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshot",
              "metadata": { "namespace": "{{Namespace}}", "name": "{{claim}}" },
              "spec": { "source": { "persistentVolumeClaimName": "{{claim}}" } }
            }
            """;
        await Api.CreateAsync(ModelJson.Read<VolumeSnapshot>(Encoding.UTF8.GetBytes(json)), _stop.Token);
        return await UntilAsync<VolumeSnapshot>(claim, found => found!.IsReady);
    }
}

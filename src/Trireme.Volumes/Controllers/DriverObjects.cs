using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Component.Reconciling;

namespace Trireme.Volumes.Controllers;

/// <summary>Creates the driver's classes and CRDs when they are missing. Existing ones are never changed.</summary>
internal sealed class DriverObjects(VolumeContext context, InformerFactory informers)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_resync = TimeSpan.FromMinutes(2);

    private static readonly RequiredObject[] s_required =
    [
        .. SnapshotDefinitions.All,
        Required(
            CSIDriver.Resource,
            ReplicatedStorage.Driver,
            """ "spec": {"attachRequired": true, "fsGroupPolicy": "File"} """
        ),
        Required(
            StorageClass.Resource,
            ReplicatedStorage.StorageClass,
            $""" "provisioner": "{ReplicatedStorage.Driver}", "allowVolumeExpansion": true """
        ),
        Required(
            VolumeSnapshotClass.Resource,
            ReplicatedStorage.StorageClass,
            $""" "driver": "{ReplicatedStorage.Driver}", "deletionPolicy": "Delete" """,
            $""" "{VolumeSnapshotClass.DefaultAnnotation}": "true" """
        ),
    ];

    private static readonly ResourceInfo[] s_kinds =
    [
        new("apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", Namespaced: false),
        CSIDriver.Resource,
        StorageClass.Resource,
        VolumeSnapshotClass.Resource,
    ];

    private readonly TaskCompletionSource _installed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long? _checkedAt;

    /// <summary>Completes after the first attempt to create every object.</summary>
    public Task Installed => _installed.Task;

    public Task RunAsync(CancellationToken cancellationToken)
    {
        var watches = s_kinds.Select(informers.ForMetadata).ToList();
        return Loops.RunTogetherAsync(
            cancellationToken,
            [
                stop => context.RepeatAsync("create the storage classes", s_interval, () => CheckAsync(stop), stop),
                .. watches.Select(watch => (Func<CancellationToken, Task>)watch.RunAsync),
            ]
        );

        Task CheckAsync(CancellationToken stop)
        {
            var arePresent = s_required.All(required =>
                watches[Array.FindIndex(s_kinds, kind => kind.Path(null) == required.Collection)]
                    .Informer.Indexer.Get(null, required.Name)
                    is not null
            );
            return arePresent && _checkedAt is { } last && context.Time.GetElapsedTime(last) < s_resync
                ? Task.CompletedTask
                : InstallAsync(stop);
        }
    }

    private static RequiredObject Required(ResourceInfo resource, string name, string fields, string annotations = "")
    {
        var json = $$"""
            {
              "apiVersion": "{{resource.ApiVersion}}", "kind": "{{resource.Kind}}",
              "metadata": { "name": "{{name}}", "annotations": { {{annotations}} } },
              {{fields}}
            }
            """;
        return new RequiredObject(resource.Path(null), name, Encoding.UTF8.GetBytes(json));
    }

    private async Task InstallAsync(CancellationToken cancellationToken)
    {
        ReconcileException? refusal = null;
        foreach (var required in s_required)
        {
            try
            {
                var (code, _) = await SendAsync(
                    HttpMethod.Get,
                    $"{required.Collection}/{required.Name}",
                    null,
                    cancellationToken
                );
                if (code == 404)
                {
                    await new ObjectReconciler(SendAsync).ReconcileAsync(required, null, cancellationToken);
                }
            }
            catch (ReconcileException e)
            {
                // 404: the snapshot API is not served yet, or its CRDs are unmanaged.
                refusal ??= e.Code == 404 ? null : e;
            }
        }

        _checkedAt = context.Time.GetTimestamp();
        _installed.TrySetResult();
        if (refusal is not null)
        {
            throw refusal;
        }
    }

    private async Task<(int Code, byte[] Body)> SendAsync(
        HttpMethod method,
        string path,
        byte[]? body,
        CancellationToken cancellationToken
    )
    {
        using var response = body is null
            ? await context.Client.SendAsync(method, path, null, null, cancellationToken)
            : await context.Client.SendAsync(method, path, body, "application/json", cancellationToken);
        return ((int)response.StatusCode, await response.Content.ReadAsByteArrayAsync(cancellationToken));
    }
}

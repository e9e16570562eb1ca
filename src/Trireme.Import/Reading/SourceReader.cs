using System.Net;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Schema;
using Trireme.Client;

namespace Trireme.Import.Reading;

/// <summary>Lists the objects of the source, as far as its credentials allow.</summary>
/// <param name="api">The source.</param>
/// <param name="namespaces">The namespaces to read; empty for all.</param>
/// <param name="ownNamespace">The namespace to read if the credentials cannot list namespaces.</param>
internal sealed class SourceReader(ApiReader api, IReadOnlyList<string> namespaces, string ownNamespace)
{
    private static readonly ResourceInfo s_apiServices = new(
        "apiregistration.k8s.io",
        "v1",
        "APIService",
        "apiservices",
        false
    );

    // These describe one cluster's machines, disks and history, and mean nothing in another.
    private static readonly HashSet<string> s_clusterState =
    [
        "Node",
        "Event",
        "Lease",
        "LeaseCandidate",
        "ControllerRevision",
        "CertificateSigningRequest",
        "PodCertificateRequest",
        "PersistentVolume",
        "VolumeAttachment",
        "CSINode",
        "CSIStorageCapacity",
        "ResourceSlice",
        "IPAddress",
        "ServiceCIDR",
        "StorageVersionMigration",
        "VolumeSnapshotContent.snapshot.storage.k8s.io",
        "CertificateRequest.cert-manager.io",
        "Order.acme.cert-manager.io",
        "Challenge.acme.cert-manager.io",
    ];

    public List<ImportItem> Items { get; } = [];

    /// <summary>What could not be listed.</summary>
    public List<UnreadResource> Unread { get; } = [];

    public async Task ReadAsync(CancellationToken cancellationToken)
    {
        ResourceInfo[] first = [Namespace.Resource, CustomResourceDefinition.Resource, s_apiServices];
        foreach (var resource in first)
        {
            await ListAsync(resource, null, cancellationToken);
        }

        if (!Items.Exists(item => item.Kind == "Namespace"))
        {
            await ReadNamespacesAsync(cancellationToken);
        }

        var visible =
            namespaces.Count > 0
                ? namespaces
                : [.. Items.Where(item => item.Kind == "Namespace").Select(item => item.Name)];
        foreach (var resource in (await DiscoverAsync(cancellationToken)).Except(first))
        {
            await ListVisibleAsync(resource, visible, cancellationToken);
        }
    }

    private async Task ReadNamespacesAsync(CancellationToken cancellationToken)
    {
        foreach (var name in namespaces.DefaultIfEmpty(ownNamespace))
        {
            var found = await api.FindAsync(Namespace.Resource.Path(null, name), cancellationToken);
            Items.Add(
                new(Namespace.Resource, found ?? new ApiDocument("v1", "Namespace") { Metadata = { Name = name } })
            );
        }
    }

    private async Task<List<ResourceInfo>> DiscoverAsync(CancellationToken cancellationToken)
    {
        // An extension server keeps its objects in its own storage, and is often the part of an old cluster that is down.
        var extensions = Items.Where(item => item.Backends.Any()).Select(item => item.Name).ToHashSet();
        var resources = new List<ResourceInfo>();
        foreach (
            var version in (await api.VersionsAsync(cancellationToken)).Where(v =>
                !extensions.Contains($"{v.Version}.{v.Group}")
            )
        )
        {
            try
            {
                resources.AddRange(await api.ResourcesAsync(version, cancellationToken));
            }
            catch (ApiException e) when (e.Code != HttpStatusCode.Unauthorized)
            {
                Unread.Add(new(version.ToString(), null, e.Code.ToString()));
            }
        }

        // In its storage version, a custom resource can be created before its conversion webhook runs.
        var stored = (
            from item in Items
            where item.Kind == "CustomResourceDefinition"
            from version in item.Source.Spec.Objects("versions")
            where version.GetBoolean("storage") == true
            select (item.Name, version.Text("name"))
        ).ToHashSet();
        return
        [
            .. resources
                .Where(resource => !s_clusterState.Contains(ImportItem.KindOf(resource)))
                .GroupBy(NameOf)
                .Select(versions =>
                    versions.FirstOrDefault(r => stored.Contains((versions.Key, r.Version)), versions.First())
                ),
        ];
    }

    private async Task ListVisibleAsync(
        ResourceInfo resource,
        IReadOnlyList<string> visible,
        CancellationToken cancellationToken
    )
    {
        // A namespace's service accounts may have roles in other namespaces.
        var isClusterWide = namespaces.Count == 0 || !resource.Namespaced || resource.Kind is "Role" or "RoleBinding";
        if (
            isClusterWide
            && (await ListAsync(resource, null, cancellationToken) != HttpStatusCode.Forbidden || !resource.Namespaced)
        )
        {
            return;
        }

        Unread.RemoveAll(unread => unread.Resource == NameOf(resource));
        foreach (var space in visible)
        {
            await ListAsync(resource, space, cancellationToken);
        }
    }

    private async Task<HttpStatusCode> ListAsync(
        ResourceInfo resource,
        string? space,
        CancellationToken cancellationToken
    )
    {
        try
        {
            Items.AddRange(
                (await api.ListAsync(resource, space, "", cancellationToken)).Select(found => new ImportItem(
                    resource,
                    found
                ))
            );
            return HttpStatusCode.OK;
        }
        catch (ApiException e) when (e.Code != HttpStatusCode.Unauthorized)
        {
            Unread.Add(new(NameOf(resource), space, e.Code.ToString()));
            return e.Code;
        }
    }

    private static string NameOf(ResourceInfo resource) =>
        new GroupResource(resource.Group, resource.Plural).ToString();
}

/// <summary>A resource that the source did not list, in one namespace or, with null, in any.</summary>
public sealed record UnreadResource(string Resource, string? Namespace, string Reason);

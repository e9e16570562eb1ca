using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Schema;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;
using Trireme.Import.Selecting;
using Trireme.Primitives;

namespace Trireme.Import;

/// <summary>Reads both clusters and decides what to copy. It changes neither.</summary>
public sealed class ImportPlanner(ApiReader source, IApiClient target, ImportOptions options)
{
    private static readonly ResourceInfo[] s_surveyed =
    [
        Namespace.Resource,
        Node.Resource,
        StorageClass.Resource,
        IngressClass.Resource,
        Api.Models.Scheduling.V1.PriorityClass.Resource,
        Api.Models.Node.V1.RuntimeClass.Resource,
    ];

    private readonly ApiReader _target = new(target);

    /// <exception cref="ConfigurationException">The clusters or options are unsuitable, or a cluster cannot be read.</exception>
    public async Task<ImportPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var existing = new List<ApiDocument>();
        var read = new SourceReader(source, options.Namespaces, options.OwnNamespace);
        await ReadAsync($"target {options.Target}", SurveyTargetAsync(existing, cancellationToken));
        await ReadAsync($"source {options.Source}", read.ReadAsync(cancellationToken));
        await RefuseSameClusterAsync(read.Items, cancellationToken);

        var record = new ImportRecord(
            read.Items.Find(item => item is { Kind: "Namespace", Name: "kube-system" })?.Source.Metadata.Uid
                ?? options.Source
        );
        var items = Select(read.Items, existing);
        await KeepTargetReleasesAsync(items, record, cancellationToken);
        await FailUnservedAsync(items, cancellationToken);

        var writer = new ImportWriter(target, record);
        var pending = items.FindAll(item => item.IsWritten);
        await ImportPlan.ForEachAsync(
            pending,
            (item, stop) => writer.TryAsync(item, body => AdaptToDryRun(item, body, items, existing), stop),
            cancellationToken
        );

        var compatibility = new Compatibility(items, existing);
        var changes = new BehaviorChanges(items, existing);
        foreach (var item in pending.Where(item => item.IsWritten))
        {
            item.Warnings.AddRange(compatibility.Check(item).Concat(changes.Of(item)));
        }

        return new ImportPlan(items, pending, read.Unread, _target, writer, options);
    }

    private static async Task ReadAsync(string cluster, Task reading)
    {
        try
        {
            await reading;
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            throw new ConfigurationException($"Cannot read the {cluster}: {e.Message}", e);
        }
    }

    private async Task SurveyTargetAsync(List<ApiDocument> existing, CancellationToken cancellationToken)
    {
        // During a migration, the current context often still points at the old cluster.
        var version = (await _target.GetAsync("/version", cancellationToken)).Root.Text("gitVersion");
        if (!version.Contains("+trireme", StringComparison.Ordinal))
        {
            throw new ConfigurationException(
                $"The target {options.Target} is not a Trireme cluster ({version}). Choose it with --kubeconfig or --context"
            );
        }

        foreach (var resource in s_surveyed)
        {
            existing.AddRange(await _target.ListAsync(resource, null, "", cancellationToken));
        }
    }

    // One cluster has many addresses, but two clusters share no UID.
    private async Task RefuseSameClusterAsync(List<ImportItem> items, CancellationToken cancellationToken)
    {
        var oldest = items
            .Where(item => item.Source.Metadata.Uid is not null)
            .MinBy(item => item.Source.Metadata.CreationTimestamp)
            ?? throw new ConfigurationException(
                "The source's credentials can list no objects. Check their permissions, or pass --namespace"
            );
        if ((await _target.FindAsync(oldest.Path, cancellationToken))?.Metadata.Uid == oldest.Source.Metadata.Uid)
        {
            throw new ConfigurationException(
                "The source and the target are the same cluster. Choose the target with --kubeconfig or --context"
            );
        }
    }

    private List<ImportItem> Select(List<ImportItem> all, List<ApiDocument> existing)
    {
        Exclusions.Skip(all, options.Exclude);
        var items = options.Namespaces.Count == 0 ? all : NamespaceScope.Select(all, options.Namespaces);
        ClassMapper.Map(
            items,
            StorageClass.Resource,
            existing.FindAll(found => found.Kind == "StorageClass"),
            options.StorageClasses
        );
        ClassMapper.Map(
            items,
            IngressClass.Resource,
            existing.FindAll(found => found.Kind == "IngressClass"),
            options.IngressClasses
        );
        ClassMapper.KeepHttpsRedirects(items);
        ClassMapper.KeepClassSettings(items, existing);
        DerivedObjects.Skip(items);
        SystemObjects.Skip(items, options.Namespaces);
        DerivedObjects.SkipDependents(items);
        return items;
    }

    // Revisions from two histories would make Helm upgrade from, or roll back to, the wrong manifest.
    private async Task KeepTargetReleasesAsync(
        List<ImportItem> items,
        ImportRecord record,
        CancellationToken cancellationToken
    )
    {
        foreach (var resource in new[] { Secret.Resource, ConfigMap.Resource })
        {
            var revisions = await _target.ListAsync(resource, null, "owner=helm", cancellationToken);
            var releases = revisions
                .Where(revision => !record.IsCopy(revision))
                .Select(revision => new ImportItem(resource, revision).Release)
                .ToHashSet();
            foreach (
                var item in items.Where(item =>
                    item is { IsWritten: true, Release: not null, MappedTo: null } && releases.Contains(item.Release)
                )
            )
            {
                item.Decide(ImportAction.Keep, "Its Helm release was installed or upgraded in the target");
                item.TargetUid = (await _target.FindAsync(item.Path, cancellationToken))?.Metadata.Uid;
            }
        }
    }

    private async Task FailUnservedAsync(List<ImportItem> items, CancellationToken cancellationToken)
    {
        var served = await _target.VersionsAsync(cancellationToken);
        var defined = items
            .Where(item => item is { Kind: "CustomResourceDefinition", IsWritten: true })
            .Select(item => item.Name)
            .ToHashSet();
        foreach (
            var kind in items
                .Where(item => item.IsWritten)
                .GroupBy(item => item.Resource)
                .Where(kind => !defined.Contains($"{kind.Key.Plural}.{kind.Key.Group}"))
        )
        {
            var version = GroupVersion.Of(kind.Key.ApiVersion);
            if (
                !served.Contains(version)
                || !(await _target.ResourcesAsync(version, cancellationToken)).Contains(kind.Key)
            )
            {
                foreach (var item in kind)
                {
                    item.Decide(ImportAction.Fail, $"The target does not serve {kind.Key.Kind} in {version}");
                }
            }
        }
    }

    // A dry run cannot see the namespaces and classes that the real run creates first.
    private static void AdaptToDryRun(
        ImportItem item,
        ApiDocument body,
        List<ImportItem> items,
        List<ApiDocument> existing
    )
    {
        if (
            item.Resource.Namespaced
            && !existing.Exists(found => found.Kind == "Namespace" && found.Metadata.Name == item.Namespace)
        )
        {
            body.Metadata.Namespace = "default";
        }

        if (
            item.Kind == "Ingress"
            && items.Find(other => other.MappedTo is not null && item.Classes.Contains((other.Kind, other.Name)))
                is { } mapped
        )
        {
            body.Metadata.Annotations?.Remove(WellKnownAnnotations.IngressClass);
            body.Root.GetOrAddObject("spec")["ingressClassName"] = mapped.MappedTo!.Metadata.Name;
        }
    }
}

using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Trireme.Testing.Aspire;

/// <summary>Kubernetes for the projects of an app host.</summary>
/// <example><code>
/// var k8s = builder.AddTrireme("k8s", new() { Manifests = ["crds"], Nodes = 1 });
/// builder.AddDotnetProject("operator", "../Operator").WithReference(k8s).WaitFor(k8s);
/// </code></example>
public static class TriremeExtensions
{
    /// <summary>Adds a cluster that starts and stops with the app host. It is healthy when its manifests are in force and its nodes are there, and no part of what is published.</summary>
    /// <param name="builder">Of the app host.</param>
    /// <param name="name">Of the resource.</param>
    /// <param name="options">
    /// What it is made of; null for one server with all controllers and no node. Paths of manifests begin at the app host's folder. Without a logger factory it logs to the resource's console.
    /// </param>
    public static IResourceBuilder<TriremeResource> AddTrireme(this IDistributedApplicationBuilder builder, [ResourceName] string name, TestClusterOptions? options = null)
    {
        options ??= new();
        var resource = new TriremeResource(name);
        var added = builder.AddResource(resource)
            .WithInitialState(new() { ResourceType = "Trireme", State = KnownResourceStates.NotStarted, Properties = [] })
            .ExcludeFromManifest();
        if (builder.ExecutionContext.IsRunMode)
        {
            var lifetime = new ClusterLifetime(resource, options with { Manifests = [.. options.Manifests.Select(path => Path.GetFullPath(path, builder.AppHostDirectory))] });

            // By a factory: the container disposes only what it has asked for.
            builder.Services.AddSingleton<IHostedService>(_ => lifetime);
            added.OnInitializeResource((_, initializing, _) => lifetime.BeginAsync(initializing));
        }

        return added;
    }

    /// <summary>Sets <c>KUBECONFIG</c> of a project or an executable to the administrator's kubeconfig; not when publishing. The program starts when the cluster is ready.</summary>
    /// <typeparam name="T">Its kind of resource.</typeparam>
    /// <param name="builder">Of the program.</param>
    /// <param name="cluster">What <see cref="AddTrireme"/> has returned.</param>
    /// <exception cref="ArgumentException">It is a container, which reaches neither the file nor the port.</exception>
    public static IResourceBuilder<T> WithReference<T>(this IResourceBuilder<T> builder, IResourceBuilder<TriremeResource> cluster)
        where T : IResourceWithEnvironment
    {
        if (!builder.ApplicationBuilder.ExecutionContext.IsRunMode)
        {
            return builder;
        }

        return builder.Resource.IsContainer()
            ? throw new ArgumentException($"The container \"{builder.Resource.Name}\" cannot reach \"{cluster.Resource.Name}\", which listens on 127.0.0.1 only", nameof(builder))
            : builder.WithReferenceRelationship(cluster.Resource)
                .WithEnvironment(context => context.EnvironmentVariables["KUBECONFIG"] = new Kubeconfig(cluster.Resource));
    }

    // Aspire asks for the value when it starts the program; who only looks at the model is not kept waiting.
    private sealed class Kubeconfig(TriremeResource resource) : IValueProvider, IManifestExpressionProvider
    {
        public string ValueExpression => $"{{{resource.Name}.kubeconfig}}";

        public async ValueTask<string?> GetValueAsync(CancellationToken cancellationToken = default) => (await resource.GetClusterAsync(cancellationToken)).Kubeconfig;

        // Aspire logs what a program waits for.
        public override string ToString() => resource.Name;
    }
}

using System.CommandLine;
using System.Globalization;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.ApiServer;
using Trireme.ApiServer.Registry;
using Trireme.Audit.Page;
using Trireme.Audit.Reading;
using Trireme.Component.Flags;
using Trireme.Component.Metrics;
using Trireme.Output;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Commands.Components;

/// <summary>Puts an API server together over a store; shared by <c>trireme apiserver</c> and <c>trireme server</c>.</summary>
internal static class ApiServerProcess
{
    /// <summary>A host over the store, with its resources.</summary>
    /// <exception cref="UsageException">A range in the options is none, or a name is not known.</exception>
    public static ApiServerHost CreateHost(ApiServerOptions options, IRevisionedStore store, ILoggerFactory loggers, TimeProvider time, StoreSpace? space = null)
    {
        var (min, max) = ParsePortRange(options.ServiceNodePortRange);
        var registryOptions = new ResourceRegistryOptions
        {
            ServiceClusterIpRange = options.ServiceClusterIPRange,
            NodePortMin = min,
            NodePortMax = max,
            AdmissionPlugins = options.EnabledAdmissionPlugins,
            OptionalResources = OfFlag(() => BuiltInResources.SwitchedOn(options.RuntimeConfig, options.FeatureGates)),
            EmulatedVersion = options.EmulatedVersion,
            FeatureGates = options.FeatureGates,
            NamespaceBytesMax = options.NamespaceBytesMax,
            EventTtl = options.EventTtl,
            TrashRetention = options.TrashRetention,
            PodSecurity = OfFlag(() => Api.Pods.PodSecurityDefaults.Parse(options.PodSecurityDefaults)),
            StoreSpace = space,
        };
        var metrics = new MetricsRegistry();
        ProcessMetrics.AddTo(metrics);
        return new ApiServerHost(options, store, CreateRegistry(registryOptions, store, loggers, time), metrics, loggers, time)
        {
            Page = get => new PageHandler(new LivePicture(new ClusterReader(get, time) { WithEvents = true }.ReadAsync, time)).HandleAsync,
        };
    }

    /// <summary>The flag for <see cref="ApiServerOptions.RuntimeConfig"/>.</summary>
    public static Option<string[]> RuntimeConfigFlag() =>
        ComponentFlags.List("--runtime-config", "Beta kinds to serve: storagemigration.k8s.io/v1beta1=true, certificates.k8s.io/v1beta1=true (ClusterTrustBundles)");

    /// <summary>The flag for <see cref="ApiServerOptions.FeatureGates"/>.</summary>
    public static Option<string[]> FeatureGatesFlag() =>
        ComponentFlags.List("--feature-gates", $"Feature gates to enable, as NAME=true: {FeatureGateNames.All}");

    /// <summary>The gates that the values of that flag switch on.</summary>
    /// <exception cref="UsageException">One is not known.</exception>
    public static FeatureGates FeatureGatesOf(string[]? entries) => OfFlag(() => FeatureGateNames.SwitchedOn(entries ?? []));

    /// <summary>The version that the value of <c>--emulated-version</c> names.</summary>
    /// <exception cref="UsageException">It is none that is emulated.</exception>
    public static EmulatedVersion EmulatedVersionOf(string text) => OfFlag(() => EmulatedVersion.Parse(text));

    private static T OfFlag<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (FormatException e)
        {
            throw new UsageException(e.Message);
        }
    }

    private static ResourceRegistry CreateRegistry(ResourceRegistryOptions options, IRevisionedStore store, ILoggerFactory loggers, TimeProvider time)
    {
        try
        {
            return new ResourceRegistry(options, store, time, loggers);
        }
        catch (ConfigurationException e)
        {
            // All that it is configured with comes from the command line.
            throw new UsageException(e.Message);
        }
    }

    /// <summary>First and last port of a range such as <c>30000-32767</c>.</summary>
    /// <exception cref="UsageException">It is none.</exception>
    private static (int Min, int Max) ParsePortRange(string text) =>
        text.Split('-') is [var first, var last]
        && int.TryParse(first, CultureInfo.InvariantCulture, out var min) && int.TryParse(last, CultureInfo.InvariantCulture, out var max)
        && min is > 0 and < 65536 && max >= min && max < 65536
            ? (min, max)
            : throw new UsageException($"Node port range \"{text}\" is invalid: use a range such as 30000-32767");
}

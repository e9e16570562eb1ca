using System.Globalization;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Cgroups;

/// <summary>A huge page size, under its names in Kubernetes and in the kernel.</summary>
internal sealed record HugePageSize(long Bytes)
{
    public const string ResourcePrefix = "hugepages-";
    private const string Medium = "HugePages";

    /// <summary>For example <c>hugepages-2Mi</c>.</summary>
    public string Resource => $"{ResourcePrefix}{Scale(Bytes)}i";

    /// <summary>For example <c>2MB</c>, as in cgroup files and the CRI.</summary>
    public string KernelName => $"{Scale(Bytes)}B";

    public static bool IsResource(string name) => name.StartsWith(ResourcePrefix, StringComparison.Ordinal);

    public static bool IsMedium(string? medium) => medium?.StartsWith(Medium, StringComparison.Ordinal) == true;

    /// <summary>The sizes of which a pod requests more than zero.</summary>
    public static List<HugePageSize> Of(Pod pod) =>
        [
            .. PodResources
                .LimitedNames(pod.Spec)
                .Where(name => IsResource(name) && PodResources.Limits(pod.Spec, name) > 0)
                .Select(Parse)
                .OfType<HugePageSize>(),
        ];

    /// <summary>The page size of an emptyDir with the medium <c>HugePages</c> or <c>HugePages-SIZE</c>.</summary>
    /// <exception cref="IOException">The medium does not match exactly one size that the pod requests.</exception>
    public static HugePageSize OfMedium(Pod pod, string medium) =>
        Of(pod).FindAll(size => medium == Medium || size == Parse(medium)) switch
        {
            [var size] => size,
            [] => throw new IOException($"medium {medium} needs a matching hugepages limit in the pod"),
            _ => throw new IOException("the pod requests several huge page sizes: use a medium such as HugePages-2Mi"),
        };

    public Quantity Times(long pages) => pages == 0 ? "0" : $"{Scale(pages * Bytes)}i";

    private static HugePageSize? Parse(string name) =>
        name.Split('-', 2) is [_, var size] && Quantity.TryParse(size, out var bytes)
            ? new(long.CreateSaturating(bytes))
            : null;

    private static string Scale(long bytes)
    {
        const string units = "KMGT";
        var (amount, unit) = (bytes / 1024, 0);
        while (amount % 1024 == 0 && unit < units.Length - 1)
        {
            (amount, unit) = (amount / 1024, unit + 1);
        }

        return amount.ToString(CultureInfo.InvariantCulture) + units[unit];
    }
}

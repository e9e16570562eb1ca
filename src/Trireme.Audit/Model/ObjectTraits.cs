using System.Text.RegularExpressions;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;

namespace Trireme.Audit.Model;

/// <summary>Short ways to what rules ask of objects all the time.</summary>
internal static partial class ObjectTraits
{
    private const int Named = 5;

    extension(IKubernetesObject obj)
    {
        public string Name => obj.Metadata.Name ?? "";

        public string? Namespace => obj.Metadata.Namespace is { Length: > 0 } name ? name : null;

        /// <summary>When it or its status was last written; null in a manifest.</summary>
        public DateTimeOffset? LastChange => (obj.Metadata.ManagedFields ?? []).Select(m => m.Time).Append(obj.Metadata.CreationTimestamp).Max();

        public string? Label(string key) => obj.Metadata.Labels?.GetValueOrDefault(key);

        public string? Annotation(string key) => obj.Metadata.Annotations?.GetValueOrDefault(key);
    }

    extension(Node node)
    {
        public bool IsUp => node.Status?.Conditions?.Exists(c => c is { Type: "Ready", Status: "True" }) == true;

        public bool IsServer => (node.Label(WellKnownLabels.ControlPlane) ?? node.Label("node-role.kubernetes.io/master")) is not null;

        public string? Zone => node.Label(WellKnownLabels.Zone);

        public IEnumerable<string> Addresses => (node.Status?.Addresses ?? []).Select(a => a.Address).OfType<string>();
    }

    extension(Ingress ingress)
    {
        public IEnumerable<IngressServiceBackend> Backends =>
            (ingress.Spec?.Rules ?? []).SelectMany(r => r.Http?.Paths ?? []).Select(p => p.Backend).Append(ingress.Spec?.DefaultBackend).Select(b => b?.Service).OfType<IngressServiceBackend>();
    }

    extension(PodSpec? spec)
    {
        /// <summary>The command lines of all containers, word by word; also of one that a shell is given as a whole.</summary>
        public IEnumerable<string> Words =>
            (spec?.Containers ?? []).SelectMany(c => (c.Command ?? []).Concat(c.Args ?? [])).SelectMany(word => word.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries));

        public IEnumerable<string> Images => (spec?.Containers ?? []).Concat(spec?.InitContainers ?? []).Select(c => c.Image).OfType<string>();

        public string? Variable(string name) => (spec?.Containers ?? []).SelectMany(c => c.Env ?? []).FirstOrDefault(e => e.Name == name)?.Value;

        public bool Runs(string program) => spec.Images.Any(image => image.Contains(program, StringComparison.Ordinal));
    }

    /// <summary>The value of a flag among words; "true" for one that stands alone, null for none.</summary>
    public static string? Flag(this IEnumerable<string> words, string name) =>
        words.SkipWhile(w => w != name && !w.StartsWith(name + "=", StringComparison.Ordinal)).Take(2).ToList() switch
        {
            [] => null,
            [var joined, ..] when joined != name => joined[(name.Length + 1)..],
            [_, var next] when !next.StartsWith('-') => next,
            _ => "true",
        };

    /// <summary>The host of the registry that an image comes from.</summary>
    public static string RegistryOf(string image) =>
        image.Split('/') is [var host, _, ..] && (host == "localhost" || host.AsSpan().ContainsAny('.', ':')) ? host.Split(':')[0] : "the default registry";

    /// <summary>The first version of three numbers in a text.</summary>
    public static Version? VersionIn(string? text) => ThreeNumbers().Match(text ?? "") is { Success: true } match ? Version.Parse(match.Value) : null;

    /// <summary>The first few, for people.</summary>
    public static string Listed<T>(this IEnumerable<T> items) =>
        items.Distinct().ToList() is var all && all.Count > Named ? $"{string.Join(", ", all.Take(Named))} and {all.Count - Named} more" : string.Join(", ", all);

    [GeneratedRegex(@"[0-9]{1,6}\.[0-9]{1,6}\.[0-9]{1,6}")]
    private static partial Regex ThreeNumbers();
}

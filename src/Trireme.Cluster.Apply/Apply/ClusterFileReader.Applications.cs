using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Cluster.Applications;
using Trireme.Primitives;

namespace Trireme.Cluster.Apply;

/// <content>The list <c>applications</c>.</content>
public sealed partial class ClusterFileReader
{
    private const string ApplicationsKey = "applications";

    private List<Application> ReadApplications(ApiObject root)
    {
        var entries = root.GetArray(ApplicationsKey);
        if (
            root[ApplicationsKey] is not (null or ApiScalar { Text: "" })
            && entries?.All(entry => entry is ApiObject) != true
        )
        {
            Report(root, ApplicationsKey, $"{ApplicationsKey} must be a list of mappings with manifests or chart");
        }

        var applications = new List<Application>();
        foreach (var entry in entries?.Objects ?? [])
        {
            applications.Add(entry.ContainsKey("chart") ? ReadChart(entry, applications) : ReadManifests(entry));
        }

        return applications;
    }

    private ManifestApplication ReadManifests(ApiObject entry)
    {
        CheckFields(entry, ["manifests"], ["namespace", "chart"]);
        return new(Existing(entry, "manifests", LocalPath(entry, "manifests")), Label(entry, "namespace"));
    }

    private ChartApplication ReadChart(ApiObject entry, List<Application> earlier)
    {
        CheckFields(entry, ["name", "chart"], ["namespace", "repo", "version", "values", "timeout"]);
        var text = Text(entry, "chart") ?? "";
        var isLocal = text is ['.' or '/' or '~', ..];
        if (!isLocal && !entry.ContainsKey("version"))
        {
            Report(entry, "chart", "a chart needs a version, unless it is a path that starts with ./");
        }

        var values = entry.GetArray("values");
        var areFiles =
            values?.All(file => file.AsString() is { Length: > 0 } path && !path.Any(char.IsControl)) == true;
        if (entry.ContainsKey("values") && !areFiles)
        {
            Report(entry, "values", "values must be a list of files");
        }

        var chart = new ChartApplication(
            Label(entry, "name") ?? "",
            Label(entry, "namespace") ?? "default",
            isLocal ? Existing(entry, "chart", LocalPath(entry, "chart")) : text
        )
        {
            Repository = Text(entry, "repo"),
            Version = Text(entry, "version"),
            Timeout = ChartTimeout(entry),
            Values = areFiles
                ? [.. values!.Strings.Select(file => Existing(entry, "values", Path.GetFullPath(file, _baseDirectory)))]
                : [],
        };
        if (
            earlier
                .OfType<ChartApplication>()
                .Any(other => (other.Namespace, other.Name) == (chart.Namespace, chart.Name))
        )
        {
            Report(entry, "name", $"two releases are named {chart.Namespace}/{chart.Name}");
        }

        return chart;
    }

    private TimeSpan ChartTimeout(ApiObject entry)
    {
        if (Text(entry, "timeout") is not { } text)
        {
            return ChartApplication.DefaultTimeout;
        }

        if (!GoDuration.TryParse(text, out var timeout) || timeout.TotalSeconds < 1 || timeout.TotalHours > 24)
        {
            Report(entry, "timeout", $"timeout \"{text}\" must be a duration from 1s to 24h, such as 15m");
        }

        return timeout;
    }

    private string? Label(ApiObject entry, string key)
    {
        var text = Text(entry, key);
        if (text is not null && NameRules.Dns1123Label(text).Count > 0)
        {
            Report(entry, key, $"{key} \"{text}\" must be at most 63 lowercase letters, digits and '-'");
        }

        return text;
    }

    // A rehearsal installs nothing, and values files often hold secrets that its host lacks.
    private string Existing(ApiObject entry, string key, string? path)
    {
        if (path is not null && !SkipsSecrets && !Path.Exists(path))
        {
            Report(entry, key, $"{key}: {path} does not exist");
        }

        return path ?? "";
    }
}

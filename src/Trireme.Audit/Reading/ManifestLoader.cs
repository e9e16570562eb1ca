using System.IO.Enumeration;
using Trireme.Api.Documents;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Audit.Reading;

/// <summary>Loads files and directories, and renders charts and kustomizations with the user's own tools.</summary>
/// <param name="namespace">For objects that name none.</param>
public sealed class ManifestLoader(string @namespace)
{
    private const string HelmSource = "# Source: ";

    private static readonly TimeSpan s_renderTimeout = TimeSpan.FromMinutes(2);
    private static readonly string[] s_kustomizations = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

    public ManifestSet Manifests { get; } = new(@namespace);

    /// <summary>Patterns of paths to skip, relative to the working directory.</summary>
    public IReadOnlyList<string> ExcludePaths { get; init; } = [];

    /// <summary>Values files for every chart.</summary>
    public IReadOnlyList<string> HelmValues { get; init; } = [];

    public bool HasRenderedChart { get; private set; }

    /// <summary>The path of a directory's kustomization, under any name that kustomize accepts; null if it has none.</summary>
    public static string? FindKustomization(string directory) =>
        s_kustomizations.Select(name => Path.Join(directory, name)).FirstOrDefault(File.Exists);

    /// <summary>Loads a file, a directory tree, a chart directory, or standard input for <c>-</c>.</summary>
    public Task LoadAsync(string path, CancellationToken cancellationToken) => LoadAsync(path, [], cancellationToken);

    public async Task KustomizeAsync(string directory, CancellationToken cancellationToken)
    {
        var file = FindKustomization(directory)
            ?? throw new ConfigurationException($"{directory}: not a directory with a kustomization.yaml");
        var result = await RunAsync("kustomize", ["build", Path.GetFullPath(directory)], cancellationToken);
        if (result.Outcome == ProcessOutcome.NotStarted)
        {
            result = await RunAsync("kubectl", ["kustomize", Path.GetFullPath(directory)], cancellationToken);
        }

        var output = OutputOf(result, directory, "kustomize or kubectl");
        Manifests.Add($"{directory} (rendered)", output, _ => new(file, null), cancellationToken);
    }

    private async Task LoadAsync(string path, HashSet<string> visited, CancellationToken cancellationToken)
    {
        var relative = Path.GetRelativePath(".", path);
        if (ExcludePaths.Any(pattern => Matches(pattern.TrimEnd('/'), relative)))
        {
            Manifests.Skip("paths in excludePaths", path);
        }
        else if (s_kustomizations.Contains(Path.GetFileName(path)) && File.Exists(path))
        {
            Manifests.Skip("kustomizations, which are not rendered by -f (use -k DIR)", path);
        }
        else if (path == "-" || !Directory.Exists(path))
        {
            Manifests.Add(path, await InputFile.ReadAsync(path, cancellationToken), cancellationToken);
        }
        else if (File.Exists(Path.Join(path, "Chart.yaml")))
        {
            await RenderChartAsync(path, cancellationToken);
        }
        else
        {
            await LoadDirectoryAsync(path, visited, cancellationToken);
        }
    }

    private async Task LoadDirectoryAsync(string path, HashSet<string> visited, CancellationToken cancellationToken)
    {
        // Symbolic links can form a cycle.
        var fullPath = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        if (!visited.Add(Directory.ResolveLinkTarget(fullPath, returnFinalTarget: true)?.FullName ?? fullPath))
        {
            return;
        }

        var entries = Directory.GetFileSystemEntries(path).Where(entry => Path.GetFileName(entry) != ".git");
        foreach (var entry in entries.Order(StringComparer.Ordinal))
        {
            var isManifest = Path.GetExtension(entry).ToUpperInvariant() is ".YAML" or ".YML" or ".JSON";
            if (isManifest || Directory.Exists(entry) || s_kustomizations.Contains(Path.GetFileName(entry)))
            {
                await LoadAsync(entry, visited, cancellationToken);
            }
            else
            {
                Manifests.Skip("files that do not end in .yaml, .yml or .json", entry);
            }
        }
    }

    private async Task RenderChartAsync(string directory, CancellationToken cancellationToken)
    {
        // Without a cluster Helm does not list the aggregation API, and charts fall back to a removed version of it.
        string[] arguments =
        [
            "template",
            Path.GetFullPath(directory),
            $"--namespace={@namespace}",
            "--api-versions=apiregistration.k8s.io/v1",
            .. HelmValues.Select(file => $"--values={file}"),
        ];
        var output = OutputOf(await RunAsync("helm", arguments, cancellationToken), directory, "helm");

        // Helm starts each document with "# Source: CHART/templates/FILE".
        var file = Path.Join(directory, "Chart.yaml");
        List<string> fileByLine = [file];
        foreach (var line in output.Split('\n'))
        {
            if (line.StartsWith(HelmSource, StringComparison.Ordinal))
            {
                file = Path.Join(directory, line.Split('/', 2)[^1].TrimEnd());
            }

            fileByLine.Add(file);
        }

        Manifests.Add(
            $"{directory} (rendered)",
            output,
            line => new(fileByLine.ElementAtOrDefault(line) ?? file, null),
            cancellationToken
        );
        HasRenderedChart = true;
    }

    private static bool Matches(string pattern, string path) =>
        FileSystemName.MatchesSimpleExpression(pattern, path, ignoreCase: false)
        || FileSystemName.MatchesSimpleExpression(pattern + "/*", path, ignoreCase: false);

    private static Task<ProcessResult> RunAsync(string tool, string[] arguments, CancellationToken cancellationToken) =>
        new ChildProcess(tool, arguments, s_renderTimeout).RunAsync(cancellationToken);

    private static string OutputOf(ProcessResult result, string directory, string tool) =>
        result switch
        {
            { Succeeded: true } => result.Output,
            { Outcome: ProcessOutcome.NotStarted } => throw new ConfigurationException(
                $"Cannot render {directory}: install {tool}, or pipe the rendered manifests to 'trireme check -f -'"
            ),
            _ => throw new ConfigurationException($"Cannot render {directory}: {result.Error}"),
        };
}

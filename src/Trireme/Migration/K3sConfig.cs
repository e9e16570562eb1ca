using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Cluster;
using Trireme.Primitives;

namespace Trireme.Migration;

/// <summary>The options in a k3s <c>config.yaml</c> and its drop-ins, merged as k3s merges them.</summary>
/// <remarks>These files hold tokens and passwords, so no message quotes them.</remarks>
internal sealed partial class K3sConfig
{
    private static readonly Dictionary<string, string> s_aliases = new()
    {
        ["t"] = "token",
        ["s"] = "server",
        ["d"] = "data-dir",
        ["i"] = "node-ip",
        ["no-deploy"] = "disable",
        ["kube-controller-arg"] = "kube-controller-manager-arg",
    };

    private readonly OrderedDictionary<string, List<string>> _options = [];
    private readonly List<string> _unreadable = [];

    /// <summary>The options that nobody has taken yet, in the order of the files.</summary>
    public IReadOnlyList<string> Keys => [.. _options.Keys];

    /// <summary>The lines that are no options, or that repeat a key.</summary>
    public IReadOnlyList<string> Unreadable => _unreadable;

    /// <summary>The files in <c>PATH.d</c> that k3s reads after the one at the path.</summary>
    public static IReadOnlyList<string> DropInsOf(string path) =>
        path != "-" && Directory.Exists(path + ".d")
            ?
            [
                .. Directory
                    .EnumerateFiles(path + ".d")
                    .Where(file => YamlFile().IsMatch(file))
                    .Order(StringComparer.Ordinal),
            ]
            : [];

    /// <summary>Whether a file is for k3s, rather than one of Trireme's that may lack its header.</summary>
    /// <exception cref="ConfigurationException">It is malformed.</exception>
    public static bool IsOne(string yaml, string source, bool hasDropIns)
    {
        // A malformed file of ours gets the parser's own message.
        if (yaml.Contains(MachineConfig.ApiVersion, StringComparison.Ordinal))
        {
            return false;
        }

        var keys = ((ApiObject)SettingsDocument.ParseWithoutQuoting(yaml, source).Root)
            .Select(field => field.Key)
            .ToList();
        var isOther = keys.Exists(key =>
            key is "apiVersion" or "kind" || (key != MachineConfig.DisableKey && ClusterSetting.Find(key) is not null)
        );
        return !isOther && (keys.Count > 0 || hasDropIns);
    }

    /// <summary>Whether a text looks like the name of an option, and so may be printed.</summary>
    public static bool IsName(string text) => OptionName().IsMatch(text);

    /// <summary>Merges the next file. Its values replace earlier ones, unless the key ends with a plus.</summary>
    /// <exception cref="ConfigurationException">It is no YAML mapping.</exception>
    public void Add(string yaml, string source)
    {
        var document = SettingsDocument.ParseWithoutQuoting(yaml, source);
        var root = (ApiObject)document.Root;
        _unreadable.AddRange(
            document.Duplicates.Select(first => $"{source}: line {first.FirstLine}: line {first.Line} repeats its key")
        );
        foreach (var (written, node) in root)
        {
            var key = written.EndsWith('+') ? written[..^1] : written;
            key = s_aliases.GetValueOrDefault(key, key);
            List<ApiNode> items = node is ApiArray list ? [.. list] : [node];
            if (!IsName(key) || !items.TrueForAll(item => item is ApiScalar))
            {
                _unreadable.Add(
                    $"{source}: line {document.LineOf(root, written)}: not an option with a value or a list"
                );
                continue;
            }

            var earlier = written.EndsWith('+') ? _options.GetValueOrDefault(key, []) : [];
            _options[key] =
            [
                .. earlier,
                .. items.Select(item => item.AsString()).OfType<string>().Where(text => text.Length > 0),
            ];
        }
    }

    /// <summary>Removes an option that may be repeated, and returns its values.</summary>
    public List<string> TakeAll(string key) => _options.Remove(key, out var values) ? values : [];

    /// <summary>As <see cref="TakeAll"/>, for an option whose values k3s also splits at commas.</summary>
    public List<string> TakeList(string key) =>
        [
            .. TakeAll(key)
                .SelectMany(value =>
                    value.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                ),
        ];

    /// <summary>Removes an option that has one value. Of a list, the last one counts.</summary>
    public string? Take(string key) => TakeAll(key).LastOrDefault();

    /// <summary>Removes a boolean option. One with another value stays, so that it is reported.</summary>
    public bool TakeSwitch(string key)
    {
        var value = _options.GetValueOrDefault(key, []).LastOrDefault() switch
        {
            "1" or "t" or "T" => true,
            "0" or "f" or "F" or null => false,
            var text => FileFields.BooleanOf(text),
        };
        return value is not null && _options.Remove(key) && value.Value;
    }

    [GeneratedRegex(@"\.ya?ml\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex YamlFile();

    // Short words only: a token pasted in the wrong place is one long word.
    [GeneratedRegex(@"\A[a-z][a-z0-9]{0,14}(-[a-z0-9]{1,15}){0,8}\z")]
    private static partial Regex OptionName();
}

using System.CommandLine;
using System.CommandLine.Parsing;
using Trireme.Cluster;
using Trireme.Primitives;

namespace Trireme.Commands;

/// <summary>Flags that stand for settings. Their names, help and validation come from the declarations.</summary>
internal sealed class SettingFlags(params string[] keys)
{
    private readonly Dictionary<string, Option<string?>> _options = keys.ToDictionary(key => key, Create);

    public IEnumerable<Option> Options => _options.Values;

    public static string NameOf(string key) => UsageOf(key)[0];

    public static string HelpOf(string key) =>
        ClusterSetting.Find(key)! switch
        {
            { Default: "" } setting => setting.Meaning,
            var setting => $"{setting.Meaning} [default: {setting.Default}]",
        };

    public static Option<string?> Create(string key)
    {
        var mayRepeat = ClusterSetting.Find(key)!.Choices.Count > 0;
        return new(NameOf(key))
        {
            Description = HelpOf(key),
            HelpName = UsageOf(key).ElementAtOrDefault(1),
            Arity = mayRepeat ? ArgumentArity.OneOrMore : ArgumentArity.ExactlyOne,
            CustomParser = result => Parse(key, result, allowsEmpty: mayRepeat),
        };
    }

    /// <summary>The configuration with the values of the flags that were given.</summary>
    public MachineConfig ApplyTo(ParseResult parsed, MachineConfig config) =>
        _options.Aggregate(config, (current, flag) => parsed.GetValue(flag.Value) switch
            {
                null => current,
                "" => current.WithValues([KeyValuePair.Create(flag.Key, "")]),
                var value => current.WithValue(flag.Key, value),
            });

    private static string[] UsageOf(string key) => ClusterSetting.Find(key)!.Flag!.Split(' ');

    private static string? Parse(string key, ArgumentResult result, bool allowsEmpty)
    {
        var text = string.Join(',', result.Tokens.Select(token => token.Value));
        if (text.Length == 0 && !allowsEmpty)
        {
            result.AddError($"{NameOf(key)} needs a value");
            return null;
        }

        try
        {
            // Released scripts may pass these in spellings that a file may not use, such as 10.42.1.0/16 or [fd00::1].
            var isIPv6Address = key == MachineConfig.VirtualIPKey && text.Contains(':', StringComparison.Ordinal);
            return isIPv6Address || key is "podCIDR" or "serviceCIDR" or "controlPlaneEndpoint"
                ? MachineConfig.ParseWishes(null, "").WithValue(key, text).ValueOf(key)
                : MachineConfig.Normalize(key, text);
        }
        catch (ConfigurationException error)
        {
            result.AddError(NameOf(key) + error.Message[key.Length..]);
            return null;
        }
    }
}

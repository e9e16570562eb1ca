using System.CommandLine;
using System.Globalization;

namespace Trireme.Commands.Components;

/// <summary>The flags of a command as <c>/flagz</c> shows them. For commands whose flags name files of secrets, and hold none.</summary>
internal static class FlagValues
{
    /// <summary>Each flag, given or not, by its name without dashes.</summary>
    public static Dictionary<string, string> Of(ParseResult result) => result.CommandResult.Command.Options.ToDictionary(
        option => option.Name.TrimStart('-'),
        option => result.GetResult(option)?.GetValueOrDefault<object?>() switch
        {
            string[] list => $"[{string.Join(',', list)}]",
            bool set => set ? "true" : "false",
            TimeSpan duration => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalSeconds}s"),
            null when option is Option<bool> => "false",
            null when option is Option<int> or Option<long> or Option<double> => "0",
            var value => Convert.ToString(value, CultureInfo.InvariantCulture) ?? "",
        },
        StringComparer.Ordinal);
}

using System.Text.RegularExpressions;

namespace Trireme.Primitives;

/// <summary>Lines of <c>NAME=VALUE</c>, as in systemd's and Docker's environment files. Nothing is expanded.</summary>
public static partial class EnvironmentFile
{
    /// <exception cref="ConfigurationException">A line is invalid. The message does not quote it.</exception>
    public static Dictionary<string, string> Parse(string text, string source)
    {
        var variables = new Dictionary<string, string>();
        foreach (var (index, line) in text.TrimStart('\uFEFF').Split('\n', StringSplitOptions.TrimEntries).Index())
        {
            if (line is "" or ['#', ..])
            {
                continue;
            }

            if (Assignment().Match(line) is not { Success: true, Groups: var parts })
            {
                throw new ConfigurationException($"line {index + 1} of {source} must be NAME=VALUE");
            }

            var value = parts["value"].Value.Trim();
            variables[parts["name"].Value] = value is ['"', .., '"'] or ['\'', .., '\''] ? value[1..^1] : value;
        }

        return variables;
    }

    [GeneratedRegex(@"\A(export +)?(?<name>[A-Za-z_][A-Za-z0-9_]*) *=(?<value>[^\0\r]*)\z")]
    private static partial Regex Assignment();
}

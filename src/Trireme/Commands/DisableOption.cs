using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Supervision;

namespace Trireme.Commands;

/// <summary>The flag <c>--disable</c>. It takes a list and may be repeated.</summary>
internal static class DisableOption
{
    /// <summary>What the supervisor has disabled for this component.</summary>
    public static BuiltIn OfSupervisor() =>
        BuiltInNames.Parse(Environment.GetEnvironmentVariable(MachineComponents.DisableVariable) ?? "");

    public static Option<string?> Create() =>
        new("--disable")
        {
            Description = $"Built-in parts to switch off, comma-separated: {BuiltInNames.Choices}",
            HelpName = "PARTS",
            Arity = ArgumentArity.OneOrMore,
            CustomParser = result =>
            {
                try
                {
                    var text = string.Join(',', result.Tokens.Select(token => token.Value));
                    return BuiltInNames.Format(BuiltInNames.Parse(text));
                }
                catch (FormatException e)
                {
                    result.AddError($"--disable: {e.Message}");
                    return null;
                }
            },
        };
}

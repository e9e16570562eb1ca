using Trireme.Api.Pods;
using Trireme.Cluster.Turns;
using Trireme.Controllers.Actions;

namespace Trireme.Tests.Packaging;

/// <summary>The table of automatic actions agrees with the components.</summary>
public sealed class ActionTableTests
{
    // These declare or read the names, which does not show that anything acts on them.
    private static readonly string[] s_readers =
    [
        "/Actions/",
        "/Timeline/",
        "/Outages/",
        "/Output/",
        "/FailoverSwitch.cs",
        "Trireme.Chaos/",
        "Trireme.Audit/",
    ];

    private static readonly string s_components = ReadComponents();

    [Fact]
    public void An_action_on_applications_can_be_turned_off_and_has_events() =>
        Assert.Empty(
            ActionTable
                .OnApplications.Where(action => action is { Switch: null, OptOut: null } or { Events: [] })
                .Select(action => action.Title)
        );

    [Fact]
    public void Every_switch_belongs_to_an_action_and_is_read_by_a_component()
    {
        var declared = ActionTable.All.Select(action => action.Switch?.Field).OfType<string>().Distinct().ToList();

        Assert.Equal(FailoverSwitch.All.Select(setting => setting.Field).Order(), declared.Order());
        Assert.All(declared, name =>
            Assert.True(Occurs($"FailoverSwitch.{char.ToUpperInvariant(name[0])}{name[1..]}"))
        );
    }

    [Fact]
    public void Every_declared_record_is_written_by_a_component()
    {
        // A turn's reason is composed of its rollout's kind and its phase.
        var ofTurns = Enum.GetNames<TurnPhase>().Select(phase => Rollout.Reboot + phase);

        Assert.All(ActionTable.All.SelectMany(action => action.Events).Except(ofTurns), reason =>
            Assert.True(Occurs($"\"{reason}\""))
        );
        Assert.All(ActionTable.All.SelectMany(action => action.Journal), name =>
            Assert.True(Occurs($"\"{name}\"") || Occurs($"DisruptionKind.{name}"))
        );
    }

    private static bool Occurs(string code) => s_components.Contains(code, StringComparison.Ordinal);

    private static string ReadComponents()
    {
        var root = Path.Combine(Commands.DocumentedCommandTests.FindRoot(), "src");
        var lines = Directory
            .EnumerateFiles(root, "*.cs", SearchOption.AllDirectories)
            .Where(file => !s_readers.Any(part => file[root.Length..].Contains(part, StringComparison.Ordinal)))
            .SelectMany(File.ReadLines)
            .Where(line => !line.TrimStart().StartsWith("//", StringComparison.Ordinal));
        return string.Join('\n', lines);
    }
}

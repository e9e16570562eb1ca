namespace Trireme.Cluster;

/// <content>Automatic reboots.</content>
public sealed partial record MachineConfig
{
    /// <summary>When machines may reboot for system updates; null for never.</summary>
    public string? RebootWindow { get; init; }

    private static Setting[] RebootSettings() =>
        [
            new(
                "rebootWindow",
                Scope.Cluster,
                "When to reboot if /run/reboot-required exists, such as Sat,Sun 22:00-04:00 UTC; never by default",
                c => c.RebootWindow,
                (c, v) => c with { RebootWindow = CheckedWindow(v) }
            )
            {
                Syntax = SettingSyntax.Window,
            },
        ];

    private static string CheckedWindow(string text)
    {
        _ = Reboots.RebootWindow.Parse(text);
        return text;
    }
}

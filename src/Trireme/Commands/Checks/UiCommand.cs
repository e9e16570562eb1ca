using System.CommandLine;
using Spectre.Console;
using Trireme.Audit.Page;
using Trireme.Audit.Reading;
using Trireme.Cluster.Supervision;
using Trireme.Lab;
using Trireme.Lab.Machines;
using Trireme.Output;

namespace Trireme.Commands.Checks;

/// <summary><c>trireme ui</c> and <c>trireme status --watch</c>: the living picture of a cluster.</summary>
internal static class UiCommand
{
    public static Command Create()
    {
        var flags = new TargetFlags();
        var port = new Option<ushort>("--port") { Description = "Port to listen on at 127.0.0.1; a free port by default" };
        return flags.AddTo(new Command("ui", "Serve a web UI with a cluster's nodes, workloads, findings and events") { port }).Runs(async (parsed, cancellationToken) =>
        {
            var target = flags.Locate(parsed);
            using var connection = new ClusterConnection(target.SignInAsync, TimeProvider.System);
            var page = new PageHandler(PictureOf(target, connection), target.Lab is { Spec.Simulated: false } lab ? new LabSwitches(lab) : null);
            await LocalPage.RunAsync(page, parsed.GetValue(port), address => Console.WriteLine($"Open {address}\nPress Ctrl-C to stop."), cancellationToken);
            return ExitCode.Done;
        });
    }

    /// <summary>Draws it into the terminal, or into a pipe whenever it has changed, until cancelled.</summary>
    public static async Task<ExitCode> WatchAsync(Target target, CancellationToken cancellationToken)
    {
        using var connection = new ClusterConnection(target.SignInAsync, TimeProvider.System);
        var picture = PictureOf(target, connection);
        for (var shown = ""; ; await Task.Delay(TimeSpan.FromSeconds(1), TimeProvider.System, cancellationToken))
        {
            var state = await picture.GetAsync(cancellationToken);
            var (width, height) = ScreenSize();
            var lines = WatchText.Lines(state, width, height);
            if (string.Join('\n', lines) is var text && text != shown)
            {
                // Wrapping is off in case the terminal draws a character wider than expected.
                Console.Write(Console.IsOutputRedirected ? "\n" : "\e[H\e[2J\e[?7l");
                AnsiConsole.Profile.Width = short.MaxValue;
                AnsiConsole.MarkupLine(shown = text);
                Console.Write(Console.IsOutputRedirected ? "" : "\e[?7h");
            }
        }
    }

    // A terminal that does not know its size reports zero. One row is left for the cursor.
    private static (int Width, int Height) ScreenSize() =>
        Console.IsOutputRedirected || Console.WindowHeight < 2 || Console.WindowWidth < 1
            ? (short.MaxValue, int.MaxValue)
            : (Console.WindowWidth, Console.WindowHeight - 1);

    private static LivePicture PictureOf(Target target, ClusterConnection connection) => new(stop => target.ReadAsync(connection, withEvents: true, null, stop), TimeProvider.System);

    private sealed class LabSwitches(LabHost lab) : ILabSwitches
    {
        public IReadOnlyDictionary<string, IReadOnlyList<string>> Offers() => lab.Spec.Machines.ToDictionary(m => m.Name, IReadOnlyList<string> (m) => [.. Of(m).Select(o => o.Name)]);

        public Task PressAsync(string machine, string offer, CancellationToken cancellationToken) =>
            (Of(lab.Spec.Machine(machine)).FirstOrDefault(o => o.Name == offer).Press
                ?? throw new LabException("this action is not available in the machine's current state"))(cancellationToken);

        // What undoes a fault takes the place of its button, and so keeps the focus.
        private IEnumerable<(string Name, Func<CancellationToken, Task> Press)> Of(LabMachine machine)
        {
            var control = lab.Machine(machine.Name);
            if (!control.IsOn)
            {
                yield return ("Power on", control.PowerOnAsync);
                yield break;
            }

            yield return ("Power off", control.PowerOffAsync);
            yield return control.IsHalted ? ("Go on", control.ThawAsync) : ("Hang", control.FreezeAsync);
            yield return ("Unplug", stop => lab.Network.CutAsync(machine, null, stop));
            yield return ("Plug in", stop => lab.Network.HealAsync(machine, null, stop));
            if (machine.Server || machine.Witness)
            {
                yield return ("Kill etcd", stop => control.SignalAsync(MachineComponents.Etcd, ComponentSignal.Kill, stop));
            }
        }
    }
}

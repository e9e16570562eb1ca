using System.CommandLine;
using System.Text.Json;
using Spectre.Console;
using Trireme.Lab;
using Trireme.Lab.Machines;
using Trireme.Output;

namespace Trireme.Commands.Labs;

/// <summary><c>trireme lab</c>: looks at lab machines and breaks them.</summary>
internal static class LabCommand
{
    public static Command Create() => new("lab", "Inspect a lab's machines, inject faults and undo them")
    {
        List(),
        Exec(),
        Load(),
        Signal("kill", "Kill a component with SIGKILL (its supervisor restarts it), or without COMPONENT the whole machine", ComponentSignal.Kill),
        Signal("stop", "Suspend a component or a whole machine with SIGSTOP, until 'cont' or the supervisor restarts the component", ComponentSignal.Stop),
        Signal("cont", "Resume a suspended component or machine", ComponentSignal.Continue),
        Signal("start", "Start a powered-off machine or a stopped component", ComponentSignal.Start),
        Partition("cut", "Partition a machine from another, or from the whole network", (lab, a, b, stop) => lab.Network.CutAsync(a, b, stop)),
        Partition("heal", "Remove a network partition", (lab, a, b, stop) => lab.Network.HealAsync(a, b, stop)),
        Power("poweroff", "Power off a machine without a shutdown", (machine, stop) => machine.PowerOffAsync(stop)),
        Power("poweron", "Power on a machine", (machine, stop) => machine.PowerOnAsync(stop)),
    };

    private static Command List()
    {
        var name = LabOptions.Name();
        var output = LabOptions.Output();
        return new Command("list", "List machines, their state and components") { name, output }.Runs((parsed, _) =>
        {
            var lab = LabHost.Open(parsed.GetRequiredValue(name), TimeProvider.System);
            var states = lab.Spec.Machines.Select(m => (Machine: m, IsOn: lab.IsOn(m), Components: lab.Machine(m.Name).Components())).ToList();
            if (parsed.GetValue(output) == "json")
            {
                WriteJson(lab, states);
            }
            else
            {
                WriteTable(states);
            }

            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Exec()
    {
        var name = LabOptions.Name();
        var machine = new Argument<string>("MACHINE");
        var command = new Argument<string[]>("COMMAND") { Description = "Command to run, after --; use absolute paths", Arity = ArgumentArity.OneOrMore };
        return new Command("exec", "Run a command on a machine and return its exit code") { machine, command, name }.Runs(async (parsed, _) =>
            (ExitCode)await LabHost.OpenReal(parsed.GetRequiredValue(name), TimeProvider.System).Machine(parsed.GetRequiredValue(machine)).ExecAsync(parsed.GetRequiredValue(command)));
    }

    private static Command Load()
    {
        var name = LabOptions.Name();
        var archive = new Argument<FileInfo>("ARCHIVE") { Description = "Image archive in 'docker save' or OCI format" }.AcceptExistingOnly();
        return new Command("load", "Import an image archive on every node") { archive, name }.Runs(async (parsed, cancellationToken) =>
        {
            var lab = LabHost.OpenReal(parsed.GetRequiredValue(name), TimeProvider.System);
            foreach (var machine in lab.Spec.Machines.Where(m => !m.Witness))
            {
                await lab.Machine(machine.Name).LoadImagesAsync(parsed.GetRequiredValue(archive), cancellationToken);
                Console.WriteLine($"{machine.Name}: images imported");
            }

            return ExitCode.Done;
        });
    }

    private static Command Signal(string verb, string description, ComponentSignal signal)
    {
        var name = LabOptions.Name();
        var machine = new Argument<string>("MACHINE");
        var component = new Argument<string?>("COMPONENT") { Arity = ArgumentArity.ZeroOrOne };
        component.Description = string.Join(", ", ComponentProcesses.Names);
        return new Command(verb, description) { machine, component, name }.Runs(async (parsed, cancellationToken) =>
        {
            var control = LabHost.OpenReal(parsed.GetRequiredValue(name), TimeProvider.System).Machine(parsed.GetRequiredValue(machine));
            await control.SignalAsync(parsed.GetValue(component), signal, cancellationToken);
            return ExitCode.Done;
        });
    }

    private static Command Partition(string verb, string description, Func<LabHost, LabMachine, LabMachine?, CancellationToken, Task> act)
    {
        var name = LabOptions.Name();
        var machine = new Argument<string>("MACHINE");
        var other = new Argument<string?>("MACHINE2") { Arity = ArgumentArity.ZeroOrOne };
        return new Command(verb, description) { machine, other, name }.Runs(async (parsed, cancellationToken) =>
        {
            var lab = LabHost.OpenReal(parsed.GetRequiredValue(name), TimeProvider.System);
            var end = parsed.GetValue(other) is { } second ? lab.Spec.Machine(second) : null;
            var begin = lab.Spec.Machine(parsed.GetRequiredValue(machine));
            if (begin == end)
            {
                throw new LabException($"{begin.Name} cannot be partitioned from itself: name another machine, or omit it to isolate this one");
            }

            await act(lab, begin, end, cancellationToken);
            return ExitCode.Done;
        });
    }

    private static Command Power(string verb, string description, Func<MachineControl, CancellationToken, Task> act)
    {
        var name = LabOptions.Name();
        var machine = new Argument<string>("MACHINE");
        return new Command(verb, description) { machine, name }.Runs(async (parsed, cancellationToken) =>
        {
            await act(LabHost.OpenReal(parsed.GetRequiredValue(name), TimeProvider.System).Machine(parsed.GetRequiredValue(machine)), cancellationToken);
            return ExitCode.Done;
        });
    }

    private static void WriteTable(IEnumerable<(LabMachine Machine, bool IsOn, IReadOnlyList<ComponentState> Components)> states)
    {
        var table = Tables.Create("MACHINE", "ZONE", "ADDRESS", "ROLE", "POWER", "COMPONENTS");
        table.Columns[^1].NoWrap = false; // a list of words, the only cell that may be broken
        foreach (var (machine, on, components) in states)
        {
            var words = components.Select(c => c.State == "running" ? $"[green]{c.Name}[/]" : $"[red]{c.Name} ({c.State})[/]");
            table.AddRow(machine.Name, machine.Zone, machine.Address, machine.Role, on ? "[green]on[/]" : "[red]off[/]", on ? string.Join(' ', words) : "");
        }

        AnsiConsole.Write(table);
    }

    private static void WriteJson(LabHost lab, IEnumerable<(LabMachine Machine, bool IsOn, IReadOnlyList<ComponentState> Components)> states)
    {
        using var stream = Console.OpenStandardOutput();
        using var json = new Utf8JsonWriter(stream, new JsonWriterOptions { Indented = true });
        json.WriteStartObject();
        json.WriteString("name", lab.Spec.Name);
        json.WriteBoolean("egress", lab.Spec.Egress);
        json.WriteBoolean("simulated", lab.Spec.Simulated);
        json.WriteString("virtualIP", lab.Spec.ApiAddress);
        json.WriteString("podCIDR", lab.Spec.PodCidr);
        json.WriteString("serviceCIDR", string.Join(',', lab.Spec.OfCluster.Select(a => a.ServiceRange)));
        json.WriteString("kubeconfig", lab.Store.KubeconfigOf(lab.Spec.Name));
        json.WriteStartArray("machines");
        foreach (var (machine, on, components) in states)
        {
            json.WriteStartObject();
            json.WriteString("name", machine.Name);
            json.WriteString("role", machine.Role);
            json.WriteString("zone", machine.Zone);
            json.WriteString("address", machine.Address);
            json.WriteString("power", on ? "on" : "off");
            json.WriteString("dataDir", lab.Machine(machine.Name).DataDirectory);
            json.WriteStartArray("components");
            foreach (var component in components)
            {
                json.WriteStartObject();
                json.WriteString("name", component.Name);
                json.WriteString("state", component.State);
                if (component.ProcessId is { } id)
                {
                    json.WriteNumber("pid", id);
                }

                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteEndObject();
        json.Flush();
        stream.WriteByte((byte)'\n');
    }
}

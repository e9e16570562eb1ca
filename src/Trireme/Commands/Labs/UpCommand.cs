using System.CommandLine;
using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using Spectre.Console;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Commands.Setup;
using Trireme.Lab;
using Trireme.Output;

namespace Trireme.Commands.Labs;

/// <summary><c>trireme up</c>: a real highly available cluster on this machine.</summary>
internal static class UpCommand
{
    public static Command Create()
    {
        var name = LabOptions.Name();
        var filename = new Option<string?>("--filename", "-f") { Description = "Rehearse this cluster file, without its hosts and outside targets", HelpName = "FILE" };
        var servers = new Option<int?>("--servers") { Description = "Number of servers [default: 3, which tolerates one failure]" };
        var workers = new Option<int?>("--workers") { Description = "Number of workers [default: 0]" };
        var zones = new Option<int?>("--zones") { Description = "Number of zones to spread the machines over [default: 3]" };
        var witness = new Option<bool>("--witness") { Description = "Add an etcd-only witness, so that two servers tolerate one failure" };
        var noEgress = new Option<bool>("--no-egress") { Description = "Block traffic that leaves the lab" };
        var family = new Option<LabFamily?>("--ip-family") { Description = "IP families of machines, pods and Services [default: ipv4]", HelpName = "ipv4|dual|ipv6" };
        family.AcceptOnlyFromAmong("ipv4", "dual", "ipv6");
        var simulate = new Option<int?>("--simulate-nodes")
        {
            Description = "Simulate nodes (optionally N) without running containers; needs neither root nor containerd", HelpName = "N", Arity = ArgumentArity.ZeroOrOne,
        };
        var memory = new Option<string?>("--memory") { Description = "Memory of each machine, such as 4Gi [default: a share of the host's, 2Gi to 8Gi]", HelpName = "SIZE" };
        var pids = new Option<int?>("--pids") { Description = "Processes and threads of each machine [default: a share of the host's, 4096 to 16384]" };
        var disk = new Option<string?>("--disk") { Description = "Give each machine a disk of this size, such as 8Gi [default: they write to the host's]", HelpName = "SIZE" };
        var storage = new Option<bool>("--storage") { Description = "Enable the replicated StorageClass, with a file as each node's disk; needs Ceph on this host" };
        var disable = SettingFlags.Create(MachineConfig.DisableKey);
        var demo = new Option<bool>("--demo") { Description = "Deploy a small workload and show how to reach it" };
        var noInstall = new Option<bool>("--no-install") { Description = "Report missing dependencies instead of installing them" };
        return new Command("up", "Create or restart a lab: a highly available cluster on this host")
        {
            name, filename, servers, workers, witness, zones, noEgress, family, simulate, memory, pids, disk, storage, disable, demo, noInstall,
        }.Runs(async (parsed, cancellationToken) =>
        {
            var asked = new LabSize(
                parsed.GetValue(servers), parsed.GetValue(workers), parsed.GetValue(zones), parsed.GetValue(noEgress), parsed.GetResult(simulate) is not null, parsed.GetValue(witness),
                parsed.GetValue(family), parsed.GetValue(simulate), new MachineSize(BytesOf(parsed, memory), parsed.GetValue(pids), BytesOf(parsed, disk)));
            var disabled = BuiltInNames.Parse(parsed.GetValue(disable) ?? "");
            if (parsed.GetValue(filename) is { } path)
            {
                Option[] described = [servers, workers, zones, witness, family, simulate, storage, disable];
                if (Array.Find(described, option => parsed.GetResult(option) is { Implicit: false }) is { } conflict)
                {
                    throw new UsageException($"{conflict.Name} cannot be used with --filename: the file describes the cluster");
                }

                var file = new LabFile(ClusterCommand.Read(path, skipSecrets: true).File);
                asked = asked with { Servers = file.Servers, Workers = file.Workers, Witness = file.HasWitness, Family = file.Family, File = file };
                disabled = file.Disabled;
            }

            return await UpAsync(
                parsed.GetRequiredValue(name), asked, disabled, asked.File?.HasStorage ?? parsed.GetValue(storage), parsed.GetValue(demo), !parsed.GetValue(noInstall), cancellationToken);
        });
    }

    private static long? BytesOf(ParseResult parsed, Option<string?> option) => parsed.GetValue(option) switch
    {
        null => null,
        var text when Quantity.TryParse(text, out _) => new Quantity(text).LongValue,
        var text => throw new UsageException($"{option.Name} \"{text}\" is invalid: use a size such as 4Gi"),
    };

    private static async Task<ExitCode> UpAsync(string name, LabSize asked, BuiltIn disabled, bool storage, bool demo, bool mayInstall, CancellationToken cancellationToken)
    {
        var time = TimeProvider.System;
        var servers = asked.Servers ?? Math.Clamp(asked.Nodes ?? 3, 1, 3);
        var plan = new LabPlan(name, servers, asked.Workers ?? 0, asked.Zones ?? 3, Egress: !asked.NoEgress, asked.Simulated, asked.Witness, asked.Family ?? LabFamily.IPv4)
        {
            SimulatedNodes = asked.Nodes,
            MachineZones = asked.File?.Zones,
            Size = asked.Machine == new MachineSize() ? null : asked.Machine,
        };
        try
        {
            plan.Lay(1);
        }
        catch (LabException e)
        {
            throw new UsageException(e.Message);
        }

        var store = LabStore.Default(time);
        var spec = store.Find(name);
        if (storage && asked.File is { } small && small.Servers + small.Workers + (small.HasWitness ? 1 : 0) < 3)
        {
            throw new UsageException("The file enables replicated storage, which needs three nodes, or two servers and a witness");
        }

        if (disabled != BuiltIn.None && (spec?.Simulated ?? plan.Simulated))
        {
            throw new UsageException("--disable cannot be used with simulated nodes, which have no network");
        }

        if ((disabled & (BuiltIn.PodNetwork | BuiltIn.ServiceProxy)) != 0 && (demo || storage))
        {
            throw new UsageException("--demo and --storage need a network: install yours, then run 'trireme up' with them");
        }

        if (storage && LabStorage.ProblemOf(spec ?? plan.Lay(1)) is { } problem)
        {
            throw new UsageException(problem);
        }

        if (!(spec?.Simulated ?? plan.Simulated))
        {
            HostRequirements.Check(storage);
            if (asked.Machine.DiskBytes is not null && Lab.Machines.MachineDisk.Lacks is { } lacks)
            {
                throw new LabException($"--disk needs {lacks}");
            }

            foreach (var note in await new EngineProvision(null, EngineFolder.Default(), Engine.All, mayInstall).RunAsync(time, text => Console.WriteLine($"engines: {text}"), cancellationToken))
            {
                Console.WriteLine($"engines: {note}");
            }
        }

        using var guard = await store.LockLabAsync(name, cancellationToken);
        spec = store.Find(name);
        var created = spec is null;
        if (spec is not null)
        {
            EnsureSameSize(asked, spec);
        }

        spec ??= await store.CreateAsync(plan, cancellationToken);
        var lab = new LabHost(store, spec, Environment.ProcessPath!);
        AnsiConsole.MarkupLineInterpolated(CultureInfo.InvariantCulture, $"[bold]{(created ? "Building" : "Starting")} lab {spec.Name}[/]: {Describe(spec)}{(spec.Egress ? "" : ", no egress")}");
        if (spec.Simulated)
        {
            AnsiConsole.MarkupLine("[yellow]simulated nodes: no container runs[/]");
        }

        if (asked.File is not null)
        {
            ShowRehearsal(asked.File, lab);
        }

        try
        {
            var isCheckout = Environment.GetEnvironmentVariable("TRIREME_COMMAND") is { Length: > 0 };
            var bringUp = new LabBringUp(lab, time, ShowProgress)
            {
                // A file brings its own disks, and changes the settings of a lab that exists.
                Storage = storage && asked.File is null,
                Disabled = created || asked.File is null ? disabled : BuiltIn.None,
                Rehearsed = asked.File,
                ReplacesBuild = isCheckout,
            };
            var ready = await bringUp.RunAsync(cancellationToken);
            if (demo)
            {
                using var client = ApiClient.Create(Kubeconfig.Load(store.KubeconfigOf(spec.Name)), NullLoggerFactory.Instance, time, ProductVersion.UserAgent("up"));
                await DemoWorkload.DeployAsync(client, time, cancellationToken);
            }

            ShowMachines(lab, ready);
            if (demo)
            {
                AnsiConsole.MarkupLineInterpolated(CultureInfo.InvariantCulture, $"demo:       curl {DemoWorkload.UrlOf(spec)}");
            }

            return ExitCode.Done;
        }
        catch (Exception e) when (created && e is OperationCanceledException)
        {
            Console.Error.WriteLine($"trireme: interrupted; removing the incomplete lab {spec.Name}");
            await lab.RemoveAsync(CancellationToken.None);
            guard.Dispose();
            store.DeleteIfEmpty();
            throw;
        }
    }

    // What was not asked for is as it was built: 'up' alone brings back any lab.
    private static void EnsureSameSize(LabSize asked, LabSpec spec)
    {
        if (!asked.Machine.IsMetBy(spec.Size ?? new MachineSize()))
        {
            throw new LabException($"lab \"{spec.Name}\" was created with a different --memory, --pids or --disk: omit them, or run 'trireme down --name {spec.Name}' first");
        }

        if (asked.File?.Fits(spec) == false)
        {
            throw new LabException($"lab \"{spec.Name}\" has other machines, zones or IP families than the file: run 'trireme down --name {spec.Name}' first, or choose another --name");
        }

        var servers = spec.Machines.Count(m => m.Server);
        var workers = spec.Nodes.Count() - servers;
        var zones = spec.Nodes.Select(m => m.Zone).Distinct().Count();
        if ((asked.Servers ?? servers) != servers || (asked.Workers ?? workers) != workers
            || (asked.Zones is { } wanted && wanted != spec.Crowd?.Zones && Math.Min(wanted, Math.Max(servers, workers)) != zones)
            || (asked.Witness && spec.Nodes.Count() == spec.Machines.Count) || (asked.NoEgress && spec.Egress) || (asked.Simulated && !spec.Simulated)
            || (asked.Family ?? spec.Family) != spec.Family || (asked.Nodes is { } nodes && nodes != servers + workers + (spec.Crowd?.Nodes ?? 0)))
        {
            throw new LabException($"lab \"{spec.Name}\" already exists with {Describe(spec)}{(spec.Egress ? "" : ", no egress")}{(spec.Simulated ? ", simulated" : "")}: start it with 'trireme up --name {spec.Name}', remove it with 'trireme down --name {spec.Name}', or choose another --name");
        }
    }

    private static string Describe(LabSpec spec)
    {
        var servers = spec.Machines.Count(m => m.Server);
        var witness = spec.Machines.Any(m => m.Witness) ? ", a witness" : "";
        var crowd = spec.Crowd is null ? "" : $", {spec.Crowd.Nodes} more nodes";
        var family = spec.Family switch { LabFamily.Dual => ", IPv4 and IPv6", LabFamily.IPv6 => ", IPv6", _ => "" };
        return $"{servers} servers, {spec.Nodes.Count() - servers} workers{witness}{crowd}, {spec.Machines.Select(m => m.Zone).Except([""]).Count()} zones{family}";
    }

    private static void ShowRehearsal(LabFile file, LabHost lab)
    {
        var rehearsal = file.RehearsalIn(lab);
        var renamed = file.MachinesIn(lab.Spec).Where(host => host.Key != host.Value).Select(host => $"{host.Key} by {host.Value}");
        Show("Replaced in the lab:", [.. renamed, .. rehearsal.Replaced]);
        Show("Left out, because it belongs to the real machines or could reach outside the lab:", rehearsal.LeftOut);

        static void Show(string title, IReadOnlyList<string> items)
        {
            if (items.Count > 0)
            {
                Console.WriteLine(Primitives.TerminalText.Escape(string.Join("\n  ", items.Prepend(title))));
            }
        }
    }

    private static void ShowProgress(LabProgress progress)
    {
        lock (typeof(UpCommand))
        {
            AnsiConsole.MarkupLineInterpolated(CultureInfo.InvariantCulture, $"[grey]{progress.Elapsed.TotalSeconds,6:0.0} s[/]  [blue]{progress.Machine,-10}[/] {progress.Step}");
        }
    }

    private static void ShowMachines(LabHost lab, IReadOnlyDictionary<string, TimeSpan> ready)
    {
        var table = Tables.Create("MACHINE", "ZONE", "ADDRESS", "ROLES", "VERSION", "READY AFTER");
        foreach (var machine in lab.Spec.Machines)
        {
            var after = ready.TryGetValue(machine.Name, out var span) ? string.Create(CultureInfo.InvariantCulture, $"{span.TotalSeconds:0.0} s") : "-";
            table.AddRow(machine.Name, machine.Zone, machine.Address, machine.Server ? "control-plane" : machine.Role, machine.Witness ? "-" : ProductVersion.Kubernetes, after);
        }

        AnsiConsole.Write(table);
        AnsiConsole.MarkupLineInterpolated(CultureInfo.InvariantCulture, $"kubeconfig: {lab.Store.KubeconfigOf(lab.Spec.Name)}");

        // A checkout's launcher is not in the PATH: it says how it was called.
        var program = Environment.GetEnvironmentVariable("TRIREME_COMMAND") is { Length: > 0 } command ? command : "trireme";
        AnsiConsole.MarkupLineInterpolated(
            CultureInfo.InvariantCulture, $"[grey]export KUBECONFIG=$({program} kubeconfig{(lab.Spec.Name == "default" ? "" : " --name " + lab.Spec.Name)}); kubectl get nodes[/]");
    }

    /// <summary>What the command line says about the lab; null where it says nothing.</summary>
    private sealed record LabSize(int? Servers, int? Workers, int? Zones, bool NoEgress, bool Simulated, bool Witness, LabFamily? Family, int? Nodes, MachineSize Machine, LabFile? File = null);
}

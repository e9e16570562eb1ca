using System.CommandLine;
using Trireme.Component.Flags;
using Trireme.Kubelet.Hollow;
using Trireme.Lab;
using Trireme.Output;

namespace Trireme.Commands.Components;

/// <summary><c>trireme hollow-kubelet</c>: simulated nodes, for control planes without root and for measurements.</summary>
internal static class HollowKubeletCommand
{
    public static Command Create()
    {
        var defaults = new HollowOptions { Nodes = [] };
        var kubeconfig = ClusterFlags.Kubeconfig(required: true);
        var nodes = new Option<int>("--nodes") { Description = "Number of nodes to simulate, named hollow-0, hollow-1 and so on" };
        var named = new Option<string[]>("--node") { Description = "A node by name, NAME or NAME=ZONE; may be repeated", DefaultValueFactory = _ => [] };
        var zones = new Option<int>("--zones") { Description = "Number of zones to spread --nodes over" };
        var cpu = new Option<int>("--cpu") { Description = "CPU cores per node", DefaultValueFactory = _ => defaults.Cpu };
        var memory = new Option<string>("--memory") { Description = "Memory of each node", DefaultValueFactory = _ => defaults.Memory };
        var maxPods = new Option<int>("--max-pods") { Description = "Maximum pods per node", DefaultValueFactory = _ => defaults.MaxPods };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("hollow-kubelet", "Simulate nodes without running containers")
        {
            kubeconfig, nodes, named, zones, cpu, memory, maxPods, verbosity,
        }.RunsComponent(kubeconfig, verbosity, (parsed, process, stop) =>
        {
            var all = parsed.GetRequiredValue(named).Select(n => n.Split('=', 2)).Select(p => (p[0], p is [_, { Length: > 0 } zone] ? zone : null))
                .Concat(Enumerable.Range(0, Math.Max(0, parsed.GetValue(nodes))).Select(i => ($"hollow-{i}", parsed.GetValue(zones) is > 0 and var z ? LabPlan.ZoneOf(i, z) : null)))
                .ToList();
            if (all.Count == 0)
            {
                throw new UsageException("no nodes to simulate: use --nodes N or --node NAME");
            }

            if (parsed.GetValue(zones) > LabPlan.MaxZones)
            {
                throw new UsageException($"--zones {parsed.GetValue(zones)} is invalid: use {LabPlan.MaxZones} at most");
            }

            var options = new HollowOptions
            {
                Nodes = all,
                Cpu = parsed.GetValue(cpu),
                Memory = parsed.GetRequiredValue(memory),
                MaxPods = parsed.GetValue(maxPods),
            };
            return new HollowKubelet(options, process.Client, process.Loggers, process.Time).RunAsync(stop);
        });
    }
}

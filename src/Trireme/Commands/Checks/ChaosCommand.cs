using System.CommandLine;
using System.Net;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Chaos.Clients;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults;
using Trireme.Chaos.Faults.Situations;
using Trireme.Chaos.Histories;
using Trireme.Chaos.Matrix;
using Trireme.Chaos.Observers;
using Trireme.Chaos.Planning;
using Trireme.Chaos.Reporting;
using Trireme.Chaos.Running;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Lab;
using Trireme.Lab.Remote;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Checks;

/// <summary><c>trireme chaos</c>: breaks a cluster, and checks what its clients see.</summary>
internal static class ChaosCommand
{
    private static readonly TargetFlags s_target = new();

    private static readonly Argument<string?> s_plan = new("PLAN")
    {
        Description = "basic, all, random, soak, fencing, a plan file, or comma-separated fault names with * wildcards [default: basic, or random with --seed or --for]",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<int?> s_seed = new("--seed") { Description = "Random seed; the same seed gives the same plan", HelpName = "N" };
    private static readonly Option<string?> s_length = new("--for") { Description = "Duration of the run, such as 10m", HelpName = "DURATION" };
    private static readonly Option<string?> s_ssh = new("--ssh") { Description = "SSH user with root or sudo access to the nodes; not for labs", HelpName = "USER" };
    private static readonly Option<string?> s_image = new("--image") { Description = "Workload image for clusters other than Trireme; it must answer GET / with 200", HelpName = "IMAGE" };
    private static readonly Option<ushort> s_port = new("--port") { Description = "Port that the workload image listens on", DefaultValueFactory = _ => 80, HelpName = "PORT" };
    private static readonly Option<bool> s_ingress = new("--ingress") { Description = "Expose the workload through the default IngressClass; in a cloud this is public and may cost money" };

    public static Command Create() => new("chaos", "Inject faults under load and check what clients see") { Faults(), Plan(), Run(), Matrix(), Verify(), Backend() };

    private static Command Faults()
    {
        var output = ScriptOutput.Flag();
        return s_target.AddTo(new Command("faults", "List the available faults") { s_ssh, s_image, s_port, s_ingress, output }).Runs(async (parsed, cancellationToken) =>
        {
            using var arena = await Arena.OpenAsync(parsed, cancellationToken);
            var entries = arena.Faults.Select(f => new ApiObject { { "name", f.Name }, { "description", f.Description }, { "widest", PlanFile.Word(f.Widest) }, { "lacks", f.Lacks } });
            Write(parsed.GetRequiredValue(output), () => ChaosText.Write(arena.Faults), () => new ApiArray(entries).ToString());
            return ExitCode.Done;
        });
    }

    private static Command Plan()
    {
        var output = ScriptOutput.Flag();
        var command = new Command("plan", "Show the faults of a plan without injecting them") { s_plan, s_seed, s_length, s_ssh, s_image, s_port, s_ingress, output };
        return s_target.AddTo(command).Runs(async (parsed, cancellationToken) =>
        {
            using var arena = await Arena.OpenAsync(parsed, cancellationToken);
            var plan = PlanOf(parsed, arena);
            Write(parsed.GetRequiredValue(output), () => ChaosText.Write(plan), () => PlanFile.Write(plan).ToString());
            return ExitCode.Done;
        });
    }

    private static Command Run()
    {
        var output = ScriptOutput.Flag("junit");
        var consent = new Option<string?>("--i-know-what-i-break") { Description = "Confirm the target with this server's name or the kubeconfig context; not needed for a lab", HelpName = "NAME" };
        var folder = new Option<string?>("--report") { Description = "Directory for the report, plan and history; by default a new one in the current directory", HelpName = "DIR" };
        var command = new Command("run", "Run a plan; exits with 1 if an invariant is violated") { s_plan, s_seed, s_length, s_ssh, s_image, s_port, s_ingress, consent, folder, output };
        return s_target.AddTo(command).Runs(async (parsed, cancellationToken) =>
        {
            using var arena = await Arena.OpenAsync(parsed, cancellationToken);
            var plan = Interruption.ReadInput(() => PlanOf(parsed, arena));
            var kept = ReportDirectory(parsed.GetValue(folder));
            using var guard = await ClaimAsync(arena, plan.IsDrawn && parsed.GetValue(s_seed) is null, parsed.GetValue(consent), cancellationToken);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            using var hangUp = CancelOnHangUp(stop);
            var subject = arena.Lab is { } lab
                ? Subjects.Of(lab, arena.Options, arena.Client, TimeProvider.System)
                : await Subjects.OfAsync(arena.Name, arena.Target.Lab is null ? arena.Target.Directory : null, arena.Options, arena.Client, TimeProvider.System, cancellationToken);
            var run = new ChaosRun(subject, stage => ObserversOf(stage, arena, plan), TimeProvider.System, line => Console.Error.WriteLine(line));
            var report = await run.RunAsync(plan, arena.Namespace, kept, stop.Token);
            Write(parsed.GetRequiredValue(output), () => ChaosText.Write(report), () => parsed.GetValue(output) == "junit" ? ReportFiles.JUnit(report) : ReportFiles.Json(report));
            Console.Error.WriteLine($"Report: {Path.Combine(kept, ReportFiles.Page)}");
            cancellationToken.ThrowIfCancellationRequested();
            return report.Failure is { } failure ? CommandFailure.Report(failure) : ExitCode.Done;
        });
    }

    private static Command Matrix()
    {
        var name = LabOptions.Name();
        var output = ScriptOutput.Flag();
        var cells = new Argument<string>("CELLS")
        {
            Description = "Comma-separated cell names with * wildcards, such as disk-failing or *-hung",
            DefaultValueFactory = _ => "*",
        };
        var folder = new Option<string?>("--report")
        {
            Description = "Directory for matrix.json and matrix.md; by default a new one in the current directory",
            HelpName = "DIR",
        };
        const string Description = "Make each part of a lab node hang, slow down, fail and flap; exits with 1 unless each is recovered or reported";
        return new Command("matrix", Description) { cells, name, folder, output }.Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var time = TimeProvider.System;
            var kept = ReportDirectory(parsed.GetValue(folder));
            var lab = LabHost.OpenReal(parsed.GetRequiredValue(name), time);

            // Tools may have written other clusters into the kubeconfig that the user was given.
            var server = new MachineDirectory(lab.Machine(lab.Spec.Machines[0].Name).DataDirectory);
            var kubeconfig = Kubeconfig.Load(server.AdminKubeconfig);
            using var client = ApiClient.Create(kubeconfig, NullLoggerFactory.Instance, time, ProductVersion.UserAgent("chaos"));
            var run = new MatrixRun(lab, client, ChaosRun.NewNamespace(), time, line => Console.Error.WriteLine(TerminalText.Escape(line)));
            var patterns = parsed.GetRequiredValue(cells).Split(',', StringSplitOptions.TrimEntries);
            if (Array.Find(patterns, pattern => run.Find(pattern).Count == 0) is { } unknown)
            {
                throw new UsageException($"No cell matches '{unknown}': choose from {string.Join(", ", run.Find("*"))}");
            }

            using var guard = await lab.Store.LockLabAsync(lab.Spec.Name, cancellationToken);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            using var hangUp = CancelOnHangUp(stop);
            var report = await run.RunAsync([.. patterns.SelectMany(run.Find).Distinct()], kept, stop.Token);
            Write(parsed.GetRequiredValue(output), () => Console.WriteLine(report.ToMarkdown()), report.ToJson);
            Console.Error.WriteLine($"Report: {kept}");
            return report.Passed ? ExitCode.Done : CommandFailure.Report(report.Summary);
        }
    }

    private static string ReportDirectory(string? given) => given is ""
        ? throw new UsageException("--report needs a directory")
        : Path.GetFullPath(given ?? $"trireme-chaos-{TimeProvider.System.GetUtcNow():yyyyMMdd-HHmmss}");

    // A connection that breaks must not leave a fault in force.
    private static PosixSignalRegistration CancelOnHangUp(CancellationTokenSource stop) =>
        PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            Console.SetOut(TextWriter.Null);
            Console.SetError(TextWriter.Null);
            _ = stop.CancelAsync();
        });

    private static List<IObserver> ObserversOf(Stage stage, Arena arena, Plan plan)
    {
        var traffic = new ApiTraffic(stage);
        List<IObserver> observers = [traffic, .. ClusterObservers.Of(stage, arena.Image, arena.Lab)];
        if (arena.Lab is { } lab && plan.AllSteps.Any(step => step.Fault.NeedsFencedPods))
        {
            observers.Add(new FencingObserver(stage, lab, traffic.Append));
        }

        return observers;
    }

    private static Command Verify()
    {
        var (file, output) = (new Argument<string>("FILE") { Description = $"The {HistoryFile.FileName} of a run" }, ScriptOutput.Flag());
        return new Command("verify", "Check the history of a run again") { file, output }.Runs((parsed, _) =>
        {
            var invariants = History.Verify(parsed.GetRequiredValue(file));
            Write(parsed.GetRequiredValue(output), () => ChaosText.Write(invariants), () => JsonSerializer.Serialize(invariants, ReportJson.Default.IReadOnlyListInvariant));
            return Task.FromResult(invariants.Any(i => i.Verdict == Verdict.Broken) ? CommandFailure.Report("an invariant was violated") : ExitCode.Done);
        });
    }

    // Runs in the pods that some faults create.
    private static Command Backend()
    {
        var shop = new Option<string?>("--shop") { Description = "Serve as this part of the matrix's shop instead", HelpName = "ROLE" };
        var command = new Command("backend", "Serve uploads and admission reviews for a chaos run") { Hidden = true, Options = { shop } };
        return command.Runs(async (parsed, cancellationToken) =>
        {
            await (parsed.GetValue(shop) is { } role
                ? new ShopServer(role, TimeProvider.System).RunAsync(cancellationToken)
                : BackendServer.RunAsync(cancellationToken));
            return ExitCode.Done;
        });
    }

    // A lab is locked, and any other cluster has to be named.
    private static async Task<IDisposable?> ClaimAsync(Arena arena, bool isUnforeseen, string? consent, CancellationToken cancellationToken)
    {
        if (arena.Target.Lab is { } lab)
        {
            return await lab.Store.LockLabAsync(lab.Spec.Name, cancellationToken);
        }

        if (consent != arena.Name)
        {
            throw new UsageException(
                $"This would disrupt a real cluster at {arena.Options.Servers[0].Authority}: review the faults with 'trireme chaos plan', then confirm with --i-know-what-i-break {arena.Name}");
        }

        if (isUnforeseen)
        {
            throw new UsageException("Outside a lab this plan needs --seed, so that it matches the output of 'trireme chaos plan'");
        }

        await ChaosRun.EnsureAloneAsync(arena.Client, cancellationToken);
        return null;
    }

    private static Plan PlanOf(ParseResult parsed, Arena arena)
    {
        var length = parsed.GetValue(s_length) is not { } text ? null
            : FileFields.DurationOf(text) is { Ticks: > 0 } span ? (TimeSpan?)span : throw new UsageException($"--for {text} is invalid: use a duration such as 10m, up to one week");
        return new Planner(arena.Faults, FaultTable.Basic, arena.Lab is not null).Make(parsed.GetValue(s_plan), parsed.GetValue(s_seed), length, RandomNumberGenerator.GetInt32(1_000_000));
    }

    private static void Write(string format, Action forPeople, Func<string> forScripts)
    {
        if (format == "table")
        {
            forPeople();
        }
        else
        {
            ScriptOutput.Write(forScripts(), format);
        }
    }

    /// <summary>A cluster, and what can be done to it. Nothing has been asked of it yet.</summary>
    private sealed class Arena : IDisposable
    {
        private Arena(Target target, ApiClientOptions options, ParseResult parsed)
        {
            (Target, Options, Lab) = (target, options, target.Lab is { Spec.Simulated: false } real ? real : null);
            (MachineDirectory, MachineConfig Config)? server = target is { Lab: null, Directory: { } directory } ? (directory, MachineOptions.LoadConfig(directory)) : null;
            var ssh = parsed.GetValue(s_ssh) is not { } user ? null : target.Lab is null ? new SshLogin(user) : throw new UsageException("--ssh cannot be used with a lab");
            Name = target.Lab?.Spec.Name ?? server?.Config.Name ?? target.Context ?? (target.KubeconfigPath is { } path ? Kubeconfig.Load(path).CurrentContext : null) ?? "in-cluster";
            Image = parsed.GetValue(s_image) is { } image
                ? image == WorkloadImage.Ours.Reference ? WorkloadImage.Ours : new(image, parsed.GetValue(s_port)) { HasIngress = parsed.GetValue(s_ingress) }
                : Lab is not null || server is not null ? WorkloadImage.Ours : null;
            Client = ApiClient.Create(options, NullLoggerFactory.Instance, TimeProvider.System, ProductVersion.UserAgent("chaos"));
            Faults = Lab is null ? FaultTable.Of(server, ssh, Image?.Reference, Client, Namespace, TimeProvider.System) : FaultTable.Of(Lab, Client, Namespace, TimeProvider.System);
        }

        public Target Target { get; }

        /// <summary>Null also for one whose nodes are simulated.</summary>
        public LabHost? Lab { get; }

        /// <summary>What has to be said to break it.</summary>
        public string Name { get; }

        public ApiClientOptions Options { get; }

        public ApiClient Client { get; }

        public string Namespace { get; } = ChaosRun.NewNamespace();

        public WorkloadImage? Image { get; }

        public IReadOnlyList<Fault> Faults { get; }

        public static async Task<Arena> OpenAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var target = s_target.Locate(parsed);
            if (target is { Lab: null, Directory: { } directory } && target.KubeconfigPath != directory.AdminKubeconfig)
            {
                throw new UsageException("--data-dir and --kubeconfig could refer to different clusters: use only one");
            }

            // Tools write other clusters into whatever file $KUBECONFIG names.
            var options = await target.SignInAsync(cancellationToken);
            return new Arena(target.Lab is { } lab && !options.Servers.All(server => IsOf(lab.Spec, server)) ? new(target.KubeconfigPath, null) : target, options, parsed);

            static bool IsOf(LabSpec lab, Uri server) =>
                lab.Simulated ? server.IsLoopback : IPAddress.TryParse(server.IdnHost, out var address) && IPNetwork.Parse(lab.Addresses.MachineRange).Contains(address);
        }

        public void Dispose() => Client.Dispose();
    }
}

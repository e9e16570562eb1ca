using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Cluster.Images;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;
using Trireme.Lab.Cables;
using Trireme.Lab.Damage;
using Trireme.Lab.Machines;
using Trireme.Lab.Readiness;

namespace Trireme.Lab;

/// <summary>A step of <c>up</c> that was reached.</summary>
/// <param name="Machine">The machine, or empty for the lab as a whole.</param>
/// <param name="Step">What is true now, for people.</param>
/// <param name="Elapsed">Since the command began.</param>
public readonly record struct LabProgress(string Machine, string Step, TimeSpan Elapsed);

/// <summary>Builds a lab, or brings one that is there back to full strength.</summary>
/// <remarks>
/// The story: (1) cables and images, (2) power, (3) <c>trireme init</c> on the first server, (4) <c>trireme join</c> on all others at once, (5) every
/// node Ready, (6) cluster DNS answers. Steps 3 and 4 are the commands that a user types on real machines. A machine that was set up before is only
/// switched on, or let go on where it was halted: its supervisor finds everything on disk.
/// </remarks>
public sealed class LabBringUp(LabHost lab, TimeProvider time, Action<LabProgress> progress)
{
    private readonly long _start = time.GetTimestamp();

    /// <summary>Whether to enable replicated storage. A lab that has it keeps it in any case.</summary>
    public bool Storage { get; init; }

    /// <summary>The built-in parts that a new cluster starts without.</summary>
    public BuiltIn Disabled { get; init; }

    /// <summary>The cluster file to apply once the nodes are Ready; null for none.</summary>
    public LabFile? Rehearsed { get; init; }

    /// <summary>Whether this is the binary of a checkout, which restarts its own labs after a change.</summary>
    public bool ReplacesBuild { get; init; }

    /// <summary>Builds what is missing and waits until the cluster serves.</summary>
    /// <returns>When each machine's node was Ready, since the command began.</returns>
    /// <exception cref="LabException">A step failed; the message says which and why.</exception>
    public async Task<IReadOnlyDictionary<string, TimeSpan>> RunAsync(CancellationToken cancellationToken)
    {
        var spec = lab.Spec;
        if (ReplacesBuild)
        {
            await LabBuild.StopIfOutdatedAsync(lab, Report, cancellationToken);
        }

        if (spec.Simulated)
        {
            await lab.Simulation.StartAsync(time, cancellationToken);
            using var simulated = Connect();
            if (spec.Crowd is { } crowd)
            {
                await CrowdReadiness.WaitAsync(simulated, spec.Machines.Count + crowd.Nodes, step => progress(new("nodes", step, time.GetElapsedTime(_start))), time, cancellationToken);
            }

            return await new NodeReadiness(simulated, spec, [], time, _start, progress).WaitAsync(cancellationToken);
        }

        var images = lab.Store.ImagesOf(spec.Name);
        await KernelModules.LoadAsync(cancellationToken);
        var archive = TriremeImages.EnsureArchiveAsync(images, lab.Program, cancellationToken);
        await LayNetworkAsync(cancellationToken);
        var revived = new ConcurrentBag<string>();
        await Task.WhenAll(spec.Machines.Select(async machine =>
        {
            var control = lab.Machine(machine.Name);
            if (await control.ReviveAsync(cancellationToken))
            {
                revived.Add(machine.Name);
            }

            await new MachineProcesses(lab, machine.Name).RelieveAsync(cancellationToken);
            if (!IsSetUp(machine))
            {
                await control.EndSetUpAsync(cancellationToken);
            }
        }));
        Report("", $"{spec.Machines.Count} machines are powered on");
        await archive;

        // The first server may be the one that has lost its disk.
        var first = spec.Machines.FirstOrDefault(m => m.Server && IsSetUp(m)) ?? spec.Machines[0];
        await new Runbook(lab, time).RepairAsync(first, cancellationToken);
        var secrets = JoinSecrets.LoadOrCreate(Path.Combine(lab.Store.FolderOf(spec.Name), "join"));
        var begun = IsSetUp(first);
        if (!begun)
        {
            await lab.Machine(first.Name).RunAsync([lab.Program, "init", .. InitArguments(first, secrets, images)], cancellationToken);
            await File.WriteAllTextAsync(SetUpMark(first), "", cancellationToken);
            Report(first.Name, "control plane is initialized");
        }

        PrivateFile.Write(
            lab.Store.KubeconfigOf(spec.Name), await File.ReadAllBytesAsync(new MachineDirectory(lab.Machine(first.Name).DataDirectory).AdminKubeconfig, cancellationToken));
        using var client = Connect();
        var disabled = MachineConfig.TryLoad(new MachineDirectory(lab.Machine(first.Name).DataDirectory))?.Disabled ?? Disabled;
        if (Disabled != BuiltIn.None && Disabled != disabled)
        {
            throw new LabException($"lab \"{spec.Name}\" already exists: change 'disable' with 'trireme config set' on a server");
        }

        var others = spec.Machines.Where(m => !IsSetUp(m)).ToList();
        if (begun && others.Count > 0)
        {
            // An earlier 'up' made it; the rest of a lab may be built on another day.
            await new TokenStore(client).RenewAsync(secrets.Token, "Created by trireme up", time, cancellationToken);
            if (others.Any(m => m.Server || m.Witness))
            {
                await new AuthorityUpload(client, new MachineDirectory(lab.Machine(first.Name).DataDirectory), time).RunAsync(secrets.CertificateKey, cancellationToken);
            }
        }

        var joining = Task.WhenAll(others.Select(async machine =>
        {
            await lab.Machine(machine.Name).RunAsync([lab.Program, "join", .. JoinArguments(machine, first, secrets, images)], cancellationToken);
            await File.WriteAllTextAsync(SetUpMark(machine), "", cancellationToken);
            Report(machine.Name, "has joined");
        }));
        var nodes = new NodeReadiness(client, spec, [.. revived], time, _start, progress) { Disabled = disabled, Joining = joining };
        var ready = nodes.WaitAsync(cancellationToken);
        await joining;

        var readyAfter = await ready;
        await lab.Network.RoutePodsAsync(nodes.PodRanges, cancellationToken);
        if ((disabled & (BuiltIn.Dns | BuiltIn.PodNetwork | BuiltIn.ServiceProxy)) == 0)
        {
            await new ClusterDnsProbe(lab.Network.NamespaceOf(first.Name), spec.Addresses.DnsService, time).WaitAsync(cancellationToken);
            Report("", "cluster DNS is ready");
        }

        // A machine that replaces a wiped one needs a disk again.
        var storage = new LabStorage(lab, time);
        if (Storage || (storage.WasRequested && others.Count > 0))
        {
            await storage.EnableAsync(client, step => Report("storage", step), cancellationToken);
        }

        if (Rehearsed is not null)
        {
            await Rehearsed.ApplyAsync(lab, client, time, step => Report("file", step), cancellationToken);
        }

        return readyAfter;
    }

    // Cables go with the host's power and with whoever removes them by hand. Machines hang on them: a new switch, new power.
    private async Task LayNetworkAsync(CancellationToken cancellationToken)
    {
        if (await lab.Network.IsWholeAsync(cancellationToken))
        {
            await lab.Network.HealAllAsync(cancellationToken);
            await new CableFaults(lab.Spec).MendAsync(cancellationToken);
            await lab.Network.OpenAsync(cancellationToken);
            return;
        }

        foreach (var machine in lab.Spec.Machines)
        {
            await lab.Machine(machine.Name).PowerOffAsync(cancellationToken);
        }

        await lab.Network.RemoveAsync(cancellationToken);
        await lab.Network.CreateAsync(cancellationToken);
        Report("", $"network {lab.Spec.Addresses.MachineRange} is created");
    }

    private static string[] CommonArguments(LabHost lab, LabMachine machine, string images) =>
    [
        "--name", machine.Name,
        "--data-dir", lab.Machine(machine.Name).DataDirectory,
        "--advertise-address", machine.Address,
        .. machine.Zone.Length == 0 ? [] : (string[])["--zone", machine.Zone],
        "--image-tar", images,

        // The host's are theirs, and 'up' has seen to them.
        "--no-install",
        "--no-service",
    ];

    private bool IsSetUp(LabMachine machine) => File.Exists(SetUpMark(machine));

    // Before it is there the command is simply given again, as it takes up where it stopped.
    private string SetUpMark(LabMachine machine) => lab.Store.SetUpMarkOf(lab.Spec.Name, machine.Name);

    private string[] InitArguments(LabMachine machine, JoinSecrets secrets, string images) =>
    [
        .. CommonArguments(lab, machine, images),
        "--virtual-ip", lab.Spec.Addresses.Virtual,
        "--load-balancer-addresses", string.Join(',', lab.Spec.OfCluster.Select(a => a.Balancers)),
        .. Disabled == BuiltIn.None ? [] : (string[])["--disable", BuiltInNames.Format(Disabled)],
        "--pod-cidr", lab.Spec.PodCidr,
        "--service-cidr", string.Join(',', lab.Spec.OfCluster.Select(a => a.ServiceRange)),
        secrets.Argument,
    ];

    private string[] JoinArguments(LabMachine machine, LabMachine first, JoinSecrets secrets, string images)
    {
        var authority = new MachineDirectory(lab.Machine(first.Name).DataDirectory);
        string[] arguments =
        [
            .. CommonArguments(lab, machine, images),
            "--server", MachineConfig.ApiServerUrl(System.Net.IPAddress.Parse(first.Address)).ToString(),
            "--ca-cert-hash", CertificateInspection.PublicKeyHash(Path.Combine(authority.Pki, "ca.crt")),
            secrets.Argument,
        ];
        return machine.Server ? [.. arguments, "--control-plane"] : machine.Witness ? [.. arguments, "--witness"] : arguments;
    }

    private ApiClient Connect() =>
        ApiClient.Create(Kubeconfig.Load(lab.Store.KubeconfigOf(lab.Spec.Name)), NullLoggerFactory.Instance, time, ProductVersion.UserAgent("lab"));

    private void Report(string machine, string step) => progress(new LabProgress(machine, step, time.GetElapsedTime(_start)));

    /// <summary>What machines prove themselves with when they join; made once per lab, so that an interrupted <c>up</c> can go on.</summary>
    private sealed record JoinSecrets(BootstrapToken Token, CertificateKey CertificateKey, string File)
    {
        private const string TokenOption = "--token ";
        private const string KeyOption = "--certificate-key ";

        /// <summary>Stands for the options in the file: command lines can be read by every user of the host.</summary>
        public string Argument => "@" + File;

        public static JoinSecrets LoadOrCreate(string file)
        {
            // Two lines, or 'up' was killed while it wrote them and nobody has used them yet.
            if (System.IO.File.Exists(file) && System.IO.File.ReadAllLines(file) is [var first, var second]
                && BootstrapToken.TryParse(first.Replace(TokenOption, "", StringComparison.Ordinal), out var token)
                && CertificateKey.TryParse(second.Replace(KeyOption, "", StringComparison.Ordinal), out var key))
            {
                return new JoinSecrets(token, key, file);
            }

            var secrets = new JoinSecrets(BootstrapToken.Create(), CertificateKey.Create(), file);
            PrivateFile.Write(file, $"{TokenOption}{secrets.Token}\n{KeyOption}{secrets.CertificateKey}\n");
            return secrets;
        }
    }
}

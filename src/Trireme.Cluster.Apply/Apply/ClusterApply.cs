using Trireme.Cluster.Applications;
using Trireme.Cluster.Packaging;

namespace Trireme.Cluster.Apply;

/// <summary>One run of <c>cluster apply</c>. It holds every host's lock from the plan until it is disposed.</summary>
public sealed class ClusterApply : IAsyncDisposable
{
    private readonly HostSet _hosts;
    private readonly CredentialFiles _credentials;
    private readonly ApplicationInstaller _installer;
    private readonly Action<string> _say;
    private ApplyFacts _facts;
    private RemoteHost? _admin;
    private ReleaseKey? _signer;
    private FactGatherer? _gatherer;

    /// <param name="file">What is wanted.</param>
    /// <param name="options">What is allowed.</param>
    /// <param name="say">Receives progress, from several threads.</param>
    /// <param name="time">The workstation's clock.</param>
    public ClusterApply(ClusterFile file, ApplyOptions options, Action<string> say, TimeProvider time)
    {
        var reachable = file.Hosts.Where(host => host.Presence != HostPresence.Lost);
        _hosts = new([
            .. reachable.Select(host => new RemoteHost(host, file.MachineDocument(host), options.Verbose, say, time)),
        ]);
        _credentials = new(options.Kubeconfig, file.Name);
        (_installer, _say) = (new(options.Kubeconfig, file.Name, time), say);
        _facts = new(file, options, []);
    }

    /// <summary>Where the recovery key is saved, even if a later step failed.</summary>
    public string? RecoveryKeyFile => _credentials.RecoveryKeyFile;

    private RemoteHost Admin => _admin ?? throw new InvalidOperationException("The plan has no server");

    /// <summary>Checks every host and changes none.</summary>
    /// <exception cref="Primitives.ExpectedException">The release or the kubeconfig cannot be used.</exception>
    public async Task<ApplyPlan> PlanAsync(CancellationToken stop)
    {
        var release = ReleaseFolder.Open(
            _facts.File.Release,
            _facts.File.PublicKey is { } key ? [ReleaseKey.Read(key)] : [.. _facts.File.TrustedKeys]
        );
        _signer = release.Signer;
        _facts = _facts with { KnownClusterId = _credentials.KnownClusterId() };
        if (await _hosts.OpenAsync(release, _facts.Options.MayPrompt, stop) is { Count: > 0 } failures)
        {
            return new([], failures, []);
        }

        _gatherer = new FactGatherer(_hosts, release);
        var plan = await GatherAsync(_gatherer, stop);
        var canAsk = _facts is { Cluster: not null, KnownClusterId: not null };
        return await AddApplicationsAsync(plan, _facts.File.Applications, _installer, canAsk, stop);
    }

    /// <summary>Carries out a plan without problems, and saves the credentials.</summary>
    /// <exception cref="PhaseException">A step failed. The steps before it stay done.</exception>
    public async Task ExecuteAsync(ApplyPlan plan, CancellationToken stop)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(plan.Problems.Count, 0);
        var deployments = plan
            .Steps.Where(step => step.Action == ApplyAction.Deploy)
            .Select(step => step.Description)
            .ToHashSet();
        if (_facts.KnownClusterId is null)
        {
            _credentials.EnsureWritable();
        }

        if (plan.Steps.FirstOrDefault(step => step.Action == ApplyAction.Restore) is { Host: { } founder })
        {
            var toInstall = plan.Steps.Where(step => step.Action == ApplyAction.Install).Select(step => step.Host!);
            await ExecuteAsync(ApplyAction.Install, [.. toInstall], stop);
            await ExecuteAsync(ApplyAction.Restore, [founder], stop);

            // Only now are the cluster's settings and sections known.
            plan = await GatherAsync(_gatherer!, stop);
            ThrowIfAny([.. plan.Problems]);
        }

        var diff = _facts.Diff();
        foreach (var steps in plan.Steps.Where(step => step.Action != ApplyAction.Deploy).GroupBy(step => step.Action))
        {
            if (steps.Key is ApplyAction.Configure or ApplyAction.Join or ApplyAction.Update)
            {
                await RecordAsync(diff.Claim(), stop);
            }

            await ExecuteAsync(steps.Key, [.. steps.Select(step => step.Host).OfType<string>()], stop);
        }

        await RecordAsync(diff.Result(), stop);
        await EachAsync(_hosts.All, host => host.Installer.WriteReceiptAsync(stop), stop);
        await SaveCredentialsAsync(stop);

        // A restored or adopted cluster may have them already, which the plan could not see.
        foreach (var application in _facts.File.Applications.Where(found => deployments.Contains(found.Description)))
        {
            if (!await _installer.IsCurrentAsync(application, stop))
            {
                _say(application.Description);
                await _installer.InstallAsync(application, stop);
            }
        }
    }

    public ValueTask DisposeAsync() => _hosts.DisposeAsync();

    /// <summary>
    /// Removes settings that setup wrote to a host's <c>config.yaml</c>. The cluster first takes them over unchanged,
    /// so that their removal is a rollout with a health check and a way back.
    /// </summary>
    internal static async Task InheritAsync(
        string host,
        Dictionary<string, string> own,
        Func<Dictionary<string, string>, Task> configure,
        Func<Dictionary<string, string>, Task> removeLines
    )
    {
        if (own.Count > 0)
        {
            await configure(own.ToDictionary(setting => $"{setting.Key}@{host}", setting => setting.Value));
            await removeLines(own);
            await configure(own.ToDictionary(setting => $"{setting.Key}@{host}", _ => ""));
        }
    }

    internal static async Task<ApplyPlan> AddApplicationsAsync(
        ApplyPlan plan,
        IReadOnlyList<Application> applications,
        ApplicationInstaller installer,
        bool canAsk,
        CancellationToken stop
    )
    {
        var (steps, problems, warnings) = (plan.Steps.ToList(), plan.Problems.ToList(), plan.Warnings.ToList());
        foreach (var tool in applications.Select(application => application.Tool).Distinct())
        {
            if (!await ApplicationInstaller.HasToolAsync(tool, stop))
            {
                problems.Add(new(null, $"applications needs {tool} on this workstation"));
            }
        }

        foreach (var application in problems.Count == 0 ? applications : [])
        {
            if (canAsk && await installer.IsCurrentAsync(application, stop))
            {
                continue;
            }

            steps.Add(new(ApplyAction.Deploy, null, application.Description));

            // Not a problem, which would also hold back the steps that repair machines.
            if (canAsk && await installer.FindPendingAsync(application, stop) is { } pending)
            {
                warnings.Add(new(null, pending.Message));
            }
        }

        return plan with
        {
            Steps = problems.Count == 0 ? steps : [],
            Problems = problems,
            Warnings = warnings,
        };
    }

    private async Task<ApplyPlan> GatherAsync(FactGatherer gatherer, CancellationToken stop)
    {
        _facts = await gatherer.GatherAsync(_facts with { Backup = null }, stop);
        _admin = gatherer.Admin;
        if (
            _facts.Options.Restore is not null
            && ApplyPlanner.Plan(_facts).Steps.FirstOrDefault(step => step.Action == ApplyAction.Create)
                is { Host: { } founder }
        )
        {
            _facts = await gatherer.FindBackupAsync(_facts, founder, stop);
        }

        return ApplyPlanner.Plan(_facts);
    }

    private async Task ExecuteAsync(ApplyAction action, IReadOnlyList<string> names, CancellationToken stop)
    {
        var hosts = names.Select(name => _hosts[name]);
        switch (action)
        {
            case ApplyAction.Upgrade:
                await Admin.RunAsync(
                    ["upgrade", "apply", "--release", await Admin.Installer.StageUpgradeAsync(stop)],
                    "",
                    stop
                );
                break;
            case ApplyAction.Install:
                await EachAsync(hosts, host => InstallAsync(host, stop), stop);
                break;
            case ApplyAction.Create or ApplyAction.Restore:
                await EachAsync(hosts, host => CreateAsync(host, stop), stop);
                break;
            case ApplyAction.Refill:
                await Admin.AskAsync(Admin.Request(AgentAction.Refill) with { Source = _facts.Options.Restore }, stop);
                break;
            case ApplyAction.Trust:
                // A request is one line, and PEM allows any white space.
                await Admin.RunAsync(["upgrade", "trust", "add", "-"], _signer!.Pem.ReplaceLineEndings(" "), stop);
                break;
            case ApplyAction.Configure:
                Admin.Say("applying the cluster's settings");
                await ConfigureAsync(_facts.SettingsToApply(), stop);
                foreach (
                    var resets in _facts
                        .Diff()
                        .Resets.Where(reset => reset.Host is not null)
                        .GroupBy(reset => reset.Host!)
                )
                {
                    await InheritAsync(_hosts[resets.Key], [.. resets.Select(reset => reset.Field.Path)], stop);
                }

                break;
            case ApplyAction.Update:
                var updates = _facts.Diff().SectionUpdates();
                Admin.Say($"updating {string.Join(", ", updates.Keys.Select(key => key.Split('.')[0]).Distinct())}");
                await Admin.AskAsync(Admin.Request(AgentAction.Update) with { Values = updates }, stop);
                break;
            case ApplyAction.Join:
                await JoinAsync([.. hosts], stop);
                break;
            default:
                foreach (var name in names)
                {
                    await ShrinkAsync(action, name, stop);
                }

                break;
        }
    }

    private Task ConfigureAsync(IEnumerable<KeyValuePair<string, string>> values, CancellationToken stop) =>
        Admin.RunAsync(["config", "apply", "-f", "-"], FactGatherer.SettingsInput(values), stop);

    private async Task InheritAsync(RemoteHost host, IReadOnlyList<string> keys, CancellationToken stop)
    {
        var own = (await host.AskAsync(AgentAction.Inspect, stop)).Machine!.Member!.OwnSettings ?? [];
        await InheritAsync(
            host.Spec.Name,
            own.Where(setting => keys.Contains(setting.Key)).ToDictionary(),
            values => ConfigureAsync(values, stop),
            values => host.AskAsync(host.Request(AgentAction.Unset) with { Values = values }, stop)
        );
    }

    private async Task RecordAsync(FileRecord record, CancellationToken stop)
    {
        if (_facts.KnowsSections)
        {
            await Admin.AskAsync(Admin.Request(AgentAction.Record) with { Record = record }, stop);
        }
    }

    private static async Task InstallAsync(RemoteHost host, CancellationToken stop)
    {
        host.Say($"installing {host.Installer.Package.Name}");
        await host.Installer.InstallAsync(stop);
    }

    private async Task CreateAsync(RemoteHost host, CancellationToken stop)
    {
        host.Say(_facts.Backup is null ? "creating the cluster" : "restoring the cluster");
        var request = _facts.Backup is { Snapshot: var snapshot }
            ? host.Request(AgentAction.Restore) with
            {
                Source = _facts.Options.Restore,
                Snapshot = snapshot,
            }
            : host.Request(AgentAction.Init);
        await host.AskAsync(request, stop);
        _admin ??= host;
        await SaveCredentialsAsync(stop);
        await Admin.AskAsync(AgentAction.Wait, [host.Spec.Name], null, stop);
    }

    // Workers get a token of their own, which cannot read the CAs.
    private async Task JoinAsync(IReadOnlyList<RemoteHost> hosts, CancellationToken stop)
    {
        var invitations = new Dictionary<AgentAction, Invitation>();
        foreach (var kind in hosts.Select(KindOf).Distinct())
        {
            invitations[kind] = (await Admin.AskAsync(kind, stop)).Invitation!;
        }

        var failures = await HostSet.TryEachAsync(hosts, JoinOneAsync, stop);
        foreach (var invitation in invitations.Values)
        {
            failures.AddRange(
                await HostSet.TryEachAsync(
                    [Admin],
                    admin => admin.AskAsync(AgentAction.Revoke, [], invitation, stop),
                    stop
                )
            );
        }

        ThrowIfAny(failures);
        var nodes = hosts.Where(host => host.Spec.Role != MachineRole.Witness).Select(host => host.Spec.Name);
        await Admin.AskAsync(AgentAction.Wait, [.. nodes], null, stop);

        async Task JoinOneAsync(RemoteHost host)
        {
            host.Say($"joining as {host.Spec.RoleName}");
            await host.AskAsync(AgentAction.Join, [], invitations[KindOf(host)], stop);
            host.Say("joined");
        }

        static AgentAction KindOf(RemoteHost host) =>
            host.Spec.Role == MachineRole.Worker ? AgentAction.InviteWorkers : AgentAction.InviteServers;
    }

    private async Task ShrinkAsync(ApplyAction action, string name, CancellationToken stop)
    {
        if (action == ApplyAction.Demote)
        {
            await EachAsync([_hosts[name]], host => host.RunAsync(["demote"], "", stop), stop);
            return;
        }

        if (action == ApplyAction.Remove)
        {
            _hosts[name].Say("draining");
            await Admin.AskAsync(AgentAction.Drain, [name], null, stop);
            await EachAsync([_hosts[name]], host => host.RunAsync(["reset", "--force"], "", stop), stop);
        }

        Admin.Say($"removing {name} from the cluster");
        await Admin.AskAsync(AgentAction.Forget, [name], null, stop);
    }

    private async Task SaveCredentialsAsync(CancellationToken stop) =>
        _credentials.Save((await Admin.AskAsync(AgentAction.Credentials, stop)).Credentials!);

    private static async Task EachAsync(
        IEnumerable<RemoteHost> hosts,
        Func<RemoteHost, Task> action,
        CancellationToken stop
    ) => ThrowIfAny(await HostSet.TryEachAsync(hosts, action, stop));

    private static void ThrowIfAny(List<ApplyFinding> failures)
    {
        if (failures.Count > 0)
        {
            throw new PhaseException(
                string.Join(
                    "; ",
                    failures.Select(failure =>
                        failure.Host is null ? failure.Message : $"{failure.Host}: {failure.Message}"
                    )
                )
            );
        }
    }
}

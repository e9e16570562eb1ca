using System.Globalization;
using System.Net;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Phases;

/// <summary>Starts the supervisor and, through it, the components.</summary>
internal static class ComponentPhases
{
    private static readonly TimeSpan s_patience = PhaseContext.StartupTimeout;

    /// <summary>Makes the supervisor run these components beside those that it runs already.</summary>
    /// <param name="name">Name of the phase.</param>
    /// <param name="components">Which of the components of this machine.</param>
    public static Phase Start(string name, params IReadOnlyList<string> components) => new(
        name,
        $"the supervisor runs {string.Join(", ", components)}",
        context => [$"start {string.Join(", ", Wanted(context, components))} under the supervisor"],
        async (context, cancellationToken) =>
        {
            if (components.Contains(MachineComponents.Keepalived) && context.Config.SpeaksVrrp)
            {
                new KeepalivedConfig(context.Directory, context.Config).Write();
            }

            var wanted = Wanted(context, components);
            context.Update(c => c with { Components = [.. MachineComponents.Order.Where(n => c.Components.Contains(n) || wanted.Contains(n))] });
            await TellAsync(context, "start", wanted, cancellationToken); // also those that an interrupted command has stopped
        });

    /// <summary>Waits until this machine's API server is ready.</summary>
    public static Phase WaitApi() => new(
        "wait-api",
        "the API server is ready",
        context => [$"wait for {MachineConfig.ApiServerUrl(context.Config.AdvertiseAddress)}readyz"],
        WaitApiAsync);

    /// <summary>Lets the supervisor start, stop or restart those of the components that the machine runs, one after the other. Returns when they have ended, or are being started.</summary>
    /// <exception cref="PhaseException">It does not.</exception>
    internal static async Task TellAsync(PhaseContext context, string verb, IEnumerable<string> components, CancellationToken cancellationToken)
    {
        var present = components.Where(context.Config.Components.Contains).ToList();
        if (present.Count > 0)
        {
            await EnsureSupervisorAsync(context, cancellationToken);
        }

        foreach (var component in present)
        {
            if ((await new SupervisorClient(context.Directory).SendAsync(new SupervisorRequest(verb, component), cancellationToken)).Error is { } error)
            {
                throw new PhaseException($"The supervisor failed to {verb} {component}: {error}");
            }
        }
    }

    /// <summary>What the supervisor says of itself, before the machine gets another role.</summary>
    /// <exception cref="PhaseException">It would not follow.</exception>
    internal static async Task<SupervisorResponse> BeforeRoleChangeAsync(PhaseContext context, CancellationToken cancellationToken) =>
        await new SupervisorClient(context.Directory).SendAsync(new SupervisorRequest("list"), cancellationToken) is { Role: not null } supervisor ? supervisor
            : throw new PhaseException("This machine runs an earlier version that cannot change roles: run 'trireme upgrade apply' on a server first");

    /// <summary>Stops components for good, the last first.</summary>
    internal static async Task EndAsync(PhaseContext context, IReadOnlyList<string> components, CancellationToken cancellationToken)
    {
        await TellAsync(context, "stop", components.Reverse(), cancellationToken);
        context.Update(c => c with { Components = [.. c.Components.Except(components)] });
        await EnsureSupervisorAsync(context, cancellationToken);
    }

    private static List<string> Wanted(PhaseContext context, IReadOnlyList<string> components) =>
        [.. MachineComponents.Of(context.Config).Where(components.Contains)];

    /// <summary>Returns when a supervisor runs, and by the configuration as it is now.</summary>
    internal static async Task EnsureSupervisorAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var client = new SupervisorClient(context.Directory);
        var start = context.Time.GetTimestamp();
        var spawned = false;
        while (true)
        {
            try
            {
                var response = await client.SendAsync(new SupervisorRequest("reload"), cancellationToken);
                if (response.Error is { } error)
                {
                    throw new PhaseException($"The supervisor rejected its configuration: {error}");
                }

                return;
            }
            catch (SupervisorUnavailableException e)
            {
                if (context.Time.GetElapsedTime(start) > s_patience)
                {
                    throw new PhaseException($"{e.Message} (see {context.Directory.LogOf("supervisor")})", e);
                }
            }

            // One that lives and does not answer is starting anew in another role.
            if (!spawned && ProcessLauncher.Recall(context.Directory.PidFileOf("supervisor")) is null)
            {
                var service = new SystemService(context.Directory);
                if (SystemService.IsPossible && service.IsInstalled)
                {
                    await service.StartAsync(cancellationToken);
                }
                else
                {
                    await SpawnAsync(context.Directory, cancellationToken);
                }

                spawned = true;
            }

            await Task.Delay(Polling.PauseAfter(context.Time.GetElapsedTime(start)), context.Time, cancellationToken);
        }
    }

    // In a session of its own and with no stream of ours, so that it outlives this command and whoever waits for its output.
    private static async Task SpawnAsync(MachineDirectory directory, CancellationToken cancellationToken)
    {
        PrivateFile.CreateDirectory(directory.Logs);
        string[] command = [.. Programs.This(), "supervisor", "--data-dir", directory.Root];
        string[] arguments = ["-c", "log=$1; shift; exec setsid --fork \"$@\" </dev/null >>\"$log\" 2>&1", "sh", directory.LogOf("supervisor"), .. command];
        var child = new ChildProcess("/bin/sh", arguments, TimeSpan.FromMinutes(1)) { WorkingDirectory = "/" };

        // The cause of one repair must not label everything that the new supervisor does.
        child.Environment[DisruptionGate.AutomaticVariable] = null;
        if ((await child.RunAsync(cancellationToken)).Error is { } error)
        {
            throw new PhaseException($"The supervisor could not be started: {error}");
        }
    }

    private static async Task WaitApiAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var authority = await File.ReadAllTextAsync(context.Pki.PathOf("ca.crt"), cancellationToken);
        using var http = new HttpClient(ServerCredentials.CreateHandler(authority, PemKeyPair.TryLoad(context.Pki.PathOf(ServerCertificates.Supervisor))));
        http.Timeout = TimeSpan.FromSeconds(2);
        var url = new Uri(MachineConfig.ApiServerUrl(context.Config.AdvertiseAddress), "/readyz");
        var start = context.Time.GetTimestamp();
        var last = "";
        while (true)
        {
            try
            {
                using var response = await http.GetAsync(url, cancellationToken);
                if (response.StatusCode == HttpStatusCode.OK)
                {
                    return;
                }

                last = (await response.Content.ReadAsStringAsync(cancellationToken)).ReplaceLineEndings(" ");
            }
            catch (Exception e) when (e is HttpRequestException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                last = e.Message;
            }

            if (context.Time.GetElapsedTime(start) > s_patience)
            {
                throw new PhaseException(string.Create(
                    CultureInfo.InvariantCulture, $"The API server is not ready after {s_patience.TotalSeconds:0} s: {last} (see {context.Directory.LogOf(MachineComponents.ApiServer)})"));
            }

            await Task.Delay(Polling.PauseAfter(context.Time.GetElapsedTime(start)), context.Time, cancellationToken);
        }
    }
}

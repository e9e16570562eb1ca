using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Turns;
using Trireme.Component.Flags;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Security;

/// <summary><c>trireme certs rotate-ca</c>: new certificate authorities for a cluster that runs on. The servers do it; this command says what is wanted, and shows how far it is.</summary>
internal static class RotateAuthorityCommand
{
    private static readonly TimeSpan s_poll = TimeSpan.FromSeconds(1);

    private static readonly Dictionary<string, string[]> s_choices = new()
    {
        ["all"] = [.. PkiDirectory.Authorities.Keys],
        ["cluster"] = [PkiDirectory.ClusterCa],
        ["etcd"] = [PkiDirectory.EtcdCa],
        ["front-proxy"] = [PkiDirectory.FrontProxyCa],
    };

    public static Command Create()
    {
        var authority = new Option<string>("--authority") { Description = "CA to rotate: all, cluster, etcd or front-proxy", DefaultValueFactory = _ => "all" };
        authority.AcceptOnlyFromAmong([.. s_choices.Keys]);
        var drop = new Option<bool>("--drop-former") { Description = "Stop trusting the previous CAs, which invalidates older kubeconfigs" };
        var rollback = new Option<bool>("--rollback") { Description = "Return to the previous CAs while they are still trusted" };
        var abort = new Option<bool>("--abort") { Hidden = true };
        var status = new Option<bool>("--status") { Hidden = true };
        var dataDirectory = MachineOptions.DataDirectory();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("rotate-ca", "Rotate the CAs while the cluster runs (on a server)") { authority, drop, rollback, abort, status, dataDirectory, verbosity }.Runs(
            async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var config = MachineOptions.LoadConfig(directory);
            if (!config.IsServer)
            {
                throw new PhaseException("Only servers have the CA keys: run this on a server");
            }

            using var loggers = MachineOptions.Loggers(parsed, verbosity, TimeProvider.System);
            using var context = new PhaseContext(directory, config, loggers, TimeProvider.System) { Say = Console.WriteLine };
            var replacement = new AuthorityReplacement(context.Admin(), context.Pki, new Witnesses(directory, config, TimeProvider.System), TimeProvider.System);
            var rollouts = new RolloutAdmin(context.Admin(), TimeProvider.System);
            var pin = CertificateInspection.PublicKeyHash(context.Pki.PathOf("ca.crt"));
            if (parsed.GetValue(status))
            {
                Console.WriteLine(await replacement.StatusAsync(cancellationToken) is ({ } plan, { } awaited) ? Describe(plan, awaited) : "No CA has been rotated yet.");
                return ExitCode.Done;
            }

            var before = await context.Readiness.ReadAsync(replacement.StatusAsync, cancellationToken);
            var isUnderWay = before is ({ } last, _) && last.Authorities.Values.Any(a => a.Trusted.Count > 1 || !a.IsSettled);
            var goesBack = parsed.GetValue(rollback) || parsed.GetValue(abort);
            if (before is not { Plan.IsSettled: false } && (goesBack || !isUnderWay || parsed.GetValue(drop)))
            {
                await rollouts.RequireIdleAsync("CA rotation", cancellationToken);
            }

            if (goesBack)
            {
                await replacement.AbortAsync(cancellationToken);
            }
            else if (!isUnderWay)
            {
                await SnapshotBefore.TakeAsync(context, "the CA rotation", cancellationToken);
                await replacement.BeginAsync(s_choices[parsed.GetRequiredValue(authority)], keepsFormer: !parsed.GetValue(drop), cancellationToken);
            }
            else if (parsed.GetValue(drop))
            {
                await replacement.DropFormerAsync(cancellationToken);
            }

            var end = await FollowAsync(replacement, rollouts, cancellationToken)
                ?? throw new PhaseException("The CA rotation was cancelled or rolled back, so the previous CAs are still trusted");
            Console.WriteLine();
            if (end.Authorities.Values.Any(a => a.Trusted.Count > 1))
            {
                Console.WriteLine($"""
                    All certificates are now issued by the new CAs. The previous cluster CA is still trusted, so existing kubeconfigs keep working.
                    Replace copies of admin.conf with {directory.AdminKubeconfig}, then run 'trireme certs rotate-ca --drop-former'.
                    """);
            }
            else
            {
                Console.WriteLine($"Only the current CAs are trusted. Use {directory.AdminKubeconfig}: certificates from other CAs are rejected.");
            }

            if (CertificateInspection.PublicKeyHash(context.Pki.PathOf("ca.crt")) != pin)
            {
                Console.WriteLine($"""
                    New snapshots use a new recovery key. Store it separately from them:
                      {RecoveryKey.Of(context.Pki)}
                    The CA hash has changed. For a new join command, run 'trireme token create --print-join-command'.
                    """);
            }

            return ExitCode.Done;
        });
    }

    // It goes on when this command ends. Returns null if somebody has cancelled it.
    private static async Task<AuthorityPlan?> FollowAsync(AuthorityReplacement replacement, RolloutAdmin rollouts, CancellationToken cancellationToken)
    {
        var said = "";
        AuthorityPlan? requested = null;
        while (true)
        {
            try
            {
                if (await replacement.StatusAsync(cancellationToken) is ({ } plan, { } awaited))
                {
                    var hold = (await rollouts.ReadAsync(cancellationToken)).Rollouts.FirstOrDefault(r => r is { Kind: Rollout.CaRotation, IsActive: true })?.Message;
                    if (Describe(plan, awaited) + (hold is null ? "" : $" ({TerminalText.Escape(hold)})") is var text && text != said)
                    {
                        Console.WriteLine(said = text);
                    }

                    requested ??= plan;
                    if (plan.IsSettled && awaited.Count == 0)
                    {
                        return plan.Fulfils(requested) ? plan : null;
                    }
                }
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                // A store member that is started again may have been the one that was asked.
            }

            await Task.Delay(s_poll, TimeProvider.System, cancellationToken);
        }
    }

    private static string Describe(AuthorityPlan plan, IReadOnlyList<string> awaited) =>
        $"[{plan.Revision}] {RotationProgress.Describe(plan)}{(awaited.Count > 0 ? $": waiting for {string.Join(", ", awaited)}" : "")}";
}

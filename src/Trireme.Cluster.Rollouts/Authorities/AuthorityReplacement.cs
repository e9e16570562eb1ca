using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Authorities;

/// <summary>What an administrator may want of the cluster's certificate authorities; the servers' supervisors do it.</summary>
/// <param name="admin">The API as administrator.</param>
/// <param name="pki">The files of a server.</param>
/// <param name="witnesses">The store's witnesses; null when there cannot be any.</param>
/// <param name="time">Clock.</param>
public sealed class AuthorityReplacement(IApiClient admin, PkiDirectory pki, Witnesses? witnesses, TimeProvider time)
{
    private readonly AuthorityRecord _record = new(admin);

    /// <summary>Makes new authorities, which are to sign once every machine trusts them.</summary>
    /// <param name="names">Which of <see cref="PkiDirectory.Authorities"/>.</param>
    /// <param name="keepsFormer">Whether the cluster's former one stays trusted until <see cref="DropFormerAsync"/>: people have kubeconfigs from it. Of the others only machines know.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <exception cref="PhaseException">The last replacement has not come to its end, or the servers share no key or no program.</exception>
    public async Task BeginAsync(IReadOnlyCollection<string> names, bool keepsFormer, CancellationToken cancellationToken)
    {
        foreach (var role in JoinRoles.All())
        {
            await role.ApplyAsync(admin, cancellationToken);
        }

        var present = await _record.ReadAsync(cancellationToken);
        var plan = present?.Plan ?? new AuthorityPlan(0, PkiDirectory.Authorities.Keys.ToDictionary(n => n, n => AuthorityTrust.Of(Read(n))));
        if (plan.Authorities.Any(a => a.Value.Trusted.Count > 1 || !a.Value.IsSettled))
        {
            throw new PhaseException("The previous CA rotation is not finished: see 'trireme rollout status', and end it with '--drop-former' or '--rollback'");
        }

        // A server of another version may not know all that a plan says, and would write the next revision without it.
        var nodes = (await admin.ListAsync<Node>(null, null, cancellationToken)).Items;
        var servers = UpgradeSurvey.Of(nodes, [], _ => true).Where(m => m.Report?.ControlPlane is not null)
            .Select(m => (m.Architecture, Program: m.Report!.ControlPlane!)).Distinct().ToList();
        if (servers.DistinctBy(s => s.Program.Version).Count() > 1 || servers.CountBy(s => s.Architecture ?? "").Any(s => s.Value > 1))
        {
            throw new PhaseException("The servers run different binaries: check them with 'trireme upgrade plan', then run 'trireme upgrade apply' or 'trireme upgrade rollback'");
        }

        var keys = new Dictionary<string, string>();
        foreach (var name in names)
        {
            using var former = pki.LoadAuthority(name);
            using var made =
                CertificateAuthority.Create(string.Create(System.Globalization.CultureInfo.InvariantCulture, $"{PkiDirectory.Authorities[name]}@{time.GetUtcNow():yyyy-MM-dd'T'HH:mm:ss'Z'}"), time);
            var wanted = new TrustedAuthority(CertificateInspection.PublicKeyHash(made.Certificate), made.Pem.CertificatePem);
            var signing = plan.Authorities[name].Trusted[0];

            // The former too: should this be taken back when half of the servers have given up its key.
            (keys[wanted.Id], keys[signing.Id]) = (made.Pem.PrivateKeyPem, former.Pem.PrivateKeyPem);
            if (name == PkiDirectory.ClusterCa)
            {
                var (next, now) = (TokenKeyPair.Create(), TokenKeyPair.Read(pki.Root));
                (wanted, signing) = (wanted with { TokenKey = next.Public }, signing with { TokenKey = now.Public });
                (keys[wanted.TokenKeyName], keys[signing.TokenKeyName]) = (next.Private, now.Private);
            }

            plan = plan.With(name, plan.Authorities[name] with
            {
                Trusted = [signing],
                Wanted = wanted,
                Former = signing,
                KeepsFormer = keepsFormer && name == PkiDirectory.ClusterCa,
                Link = name == PkiDirectory.ClusterCa ? former.Vouch(made) : null,
            });
        }

        await new AuthorityKeys(admin, pki).AddAsync(keys, cancellationToken);
        if (!await _record.WriteAsync(plan with { IsCancelled = false }, present?.Version, cancellationToken))
        {
            throw new PhaseException("A server updated the CA rotation at the same time: run this command again");
        }
    }

    /// <summary>Lets the authorities go that sign no longer, once nothing of theirs is in use by the machines.</summary>
    public Task DropFormerAsync(CancellationToken cancellationToken) => _record.ChangeAsync(trust => trust with { KeepsFormer = false }, cancellationToken);

    /// <summary>Goes back to those authorities of before that are still trusted.</summary>
    /// <exception cref="PhaseException">None is.</exception>
    public async Task AbortAsync(CancellationToken cancellationToken)
    {
        var isLate = true;
        await _record.ChangeAsync(
            trust =>
            {
                if (trust.Former is not { } former || !trust.Trusted.Contains(former))
                {
                    return trust;
                }

                isLate = false;
                return trust with { Wanted = former, KeepsFormer = false };
            },
            cancellationToken);
        if (isLate)
        {
            throw new PhaseException("No previous CA is still trusted: run 'trireme certs rotate-ca' to start a new rotation");
        }
    }

    /// <summary>How far it is.</summary>
    /// <returns>The plan and the machines that have not taken it up; null when no authority was ever replaced.</returns>
    public async Task<(AuthorityPlan Plan, IReadOnlyList<string> Awaited)?> StatusAsync(CancellationToken cancellationToken)
    {
        if (await _record.ReadAsync(cancellationToken) is not ({ } plan, _))
        {
            return null;
        }

        var nodes = (await admin.ListAsync<Node>(null, null, cancellationToken)).Items;
        return (plan, [.. RotationProgress.Awaited(plan, nodes), .. witnesses is null ? [] : await witnesses.AwaitedAsync(plan, nodes, cancellationToken)]);
    }

    private List<TrustedAuthority> Read(string name)
    {
        using var authority = pki.LoadAuthority(name);
        return [new TrustedAuthority(CertificateInspection.PublicKeyHash(authority.Certificate), authority.Certificate.ExportCertificatePem() + "\n")];
    }
}

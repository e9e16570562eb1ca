namespace Trireme.Cluster.Authorities;

/// <summary>
/// Leads from one authority to another so that at no moment a machine shows a certificate that another does not trust: all trust the new one, then it signs and everything is issued
/// anew, then the former goes. A step waits for the machines only where it must.
/// </summary>
internal static class AuthorityPlanner
{
    /// <summary>The next revision.</summary>
    /// <param name="plan">The newest.</param>
    /// <param name="isTakenUp">Whether every machine has taken it up.</param>
    /// <returns>Null when there is nothing to do, or machines have to be waited for.</returns>
    public static AuthorityPlan? Next(AuthorityPlan plan, bool isTakenUp)
    {
        var next = plan.Authorities.ToDictionary(a => a.Key, a => Next(a.Value, isTakenUp));
        return next.Values.All(t => t is null)
            ? null
            : plan with { Revision = plan.Revision + 1, Authorities = next.ToDictionary(n => n.Key, n => n.Value ?? Learn(plan.Authorities[n.Key], isTakenUp)) };
    }

    /// <summary>Stops with the CA that signs now. Only a new CA that has never signed loses its trust.</summary>
    public static AuthorityTrust Cancel(AuthorityTrust trust)
    {
        var isUnusedNewCa = trust.Trusted[0].Id != trust.Wanted.Id && trust.Wanted.Id != trust.Former?.Id;
        var hasReturned = trust.Trusted[0].Id == trust.Wanted.Id && trust.Wanted.Id == trust.Former?.Id;
        return trust.IsSettled || hasReturned ? trust : trust with { Wanted = trust.Trusted[0], KeepsFormer = !isUnusedNewCa };
    }

    // Who has taken up a revision trusts what it names, and has certificates of its first authority only.
    private static AuthorityTrust Learn(AuthorityTrust trust, bool isTakenUp) => isTakenUp
        ? trust with { Accepted = [.. trust.Trusted.Select(t => t.Id)], Issued = [trust.Trusted[0].Id] }
        : trust;

    private static AuthorityTrust? Next(AuthorityTrust before, bool isTakenUp)
    {
        var trust = Learn(before, isTakenUp);
        if (trust.Trusted.All(t => t.Id != trust.Wanted.Id))
        {
            return trust with { Trusted = [.. trust.Trusted, trust.Wanted] };
        }

        if (trust.Trusted[0].Id != trust.Wanted.Id)
        {
            return trust.Accepted.Contains(trust.Wanted.Id)
                ? trust with { Trusted = [trust.Wanted, .. trust.Trusted.Where(t => t.Id != trust.Wanted.Id)], Issued = [.. trust.Issued.Append(trust.Wanted.Id).Distinct()] }
                : null;
        }

        return !trust.KeepsFormer && trust.Trusted.Count > 1 && trust.Trusted.Skip(1).All(t => !trust.Issued.Contains(t.Id))
            ? trust with { Trusted = [trust.Wanted], Accepted = [.. trust.Accepted.Where(id => id == trust.Wanted.Id)] }
            : null;
    }
}

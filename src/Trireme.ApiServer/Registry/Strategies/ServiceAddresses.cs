using System.Net;
using Trireme.Api.Documents;
using Trireme.Api.Validation;
using Trireme.Primitives;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>How <c>ipFamilyPolicy</c>, <c>ipFamilies</c> and <c>clusterIPs</c> of a Service go together, and with the ranges of the cluster (KEP-563). Pure.</summary>
/// <remarks>The first address and its family are for life. The second come and go with the policy.</remarks>
/// <param name="ranges">The cluster's.</param>
/// <param name="additional">Those of further ServiceCIDRs that may be allocated from.</param>
/// <param name="isReserved">Whether an IPAddress object holds an address.</param>
internal sealed class ServiceAddresses(AddressRanges ranges, Func<IEnumerable<IPNetwork>> additional, Func<string, bool> isReserved)
{
    private const string Headless = "None";
    private const string SingleStack = "SingleStack";
    private const string PreferDualStack = "PreferDualStack";
    private const string RequireDualStack = "RequireDualStack";

    /// <summary>The key of an address: under the canonical name, so that one address cannot be held under two.</summary>
    public static string KeyOf(string ip) => "ranges/serviceips/" + (AddressRules.TryParse(ip, out var address) ? address.ToString() : ip);

    /// <summary>The addresses that a Service holds.</summary>
    public static IEnumerable<Claim> Claims(ApiObject spec) => Fields.Of(spec).IPs.Where(ip => ip != Headless).Select(ip =>
        new Claim(KeyOf(ip), FieldError.Invalid(Path("clusterIPs"), spec["clusterIPs"], $"failed to allocate IP {ip}: provided IP is already allocated")));

    /// <summary>Fills in what the client has left out. What it has said wrongly stays, for <see cref="Objections"/>.</summary>
    /// <param name="spec">Of a Service that is no ExternalName.</param>
    /// <param name="stored">Its present version, if it has one.</param>
    /// <param name="pick">Chooses an address of the first range that has one.</param>
    /// <returns>Whether an address was chosen.</returns>
    public bool Complete(ApiObject spec, ApiObject? stored, Func<IEnumerable<IPNetwork>, string> pick)
    {
        var (old, (ips, families, policy)) = (Fields.Of(stored), Fields.Of(spec));
        var said = spec.GetString("clusterIP") is { Length: > 0 } given ? given : null;
        if (said is null && old.IPs.Count == 0 && spec.GetArray("clusterIPs") is { Count: > 0 })
        {
            return false; // the one address is never taken from the list: the rules of the kind refuse this
        }

        if (ips.Count == 0 || (spec.GetArray("clusterIPs") is not { Count: > 0 } && said == old.IPs.FirstOrDefault()))
        {
            ips = [.. old.IPs];
        }
        else if (said is not null && said != ips[0] && ips.SequenceEqual(old.IPs))
        {
            ips = [said]; // a client that knows of one address only
        }

        var isFree = IsFree(spec, ips);
        policy ??= old.Policy ?? (isFree ? RequireDualStack : SingleStack);
        if (policy == SingleStack)
        {
            // Saying the policy is enough to give the second family up.
            ips = ips.SequenceEqual(old.IPs) ? [.. ips.Take(1)] : ips;
            families = families.SequenceEqual(old.Families) ? [.. families.Take(1)] : families;
        }

        var now = new Fields(ips, families, policy);
        var had = ips.Count;
        if (!now.IsSame(old) && !now.Releases(old) && ips.Count <= 2)
        {
            AddFamilies(now, isFree);
            AddAddresses(now, pick);
        }

        spec.SetOrRemove("clusterIP", said ?? old.IPs.FirstOrDefault() ?? ips.FirstOrDefault());
        spec.Set("clusterIPs", ApiArray.OfStrings(ips));
        spec.Set("ipFamilies", ApiArray.OfStrings(families));
        spec.Set("ipFamilyPolicy", policy);
        return ips.Count > had;
    }

    /// <summary>What is wrong with a completed Service that the rules of its kind have passed. What was stored is not judged again.</summary>
    public IEnumerable<FieldError> Objections(ApiObject spec, ApiObject? stored)
    {
        var (now, old) = (Fields.Of(spec), Fields.Of(stored));
        if (now.IsSame(old) || spec.GetString("type") == "ExternalName")
        {
            return [];
        }

        // One kind of mistake at a time: the later ones would only follow from the earlier.
        IEnumerable<FieldError>[] stages = [OfList(now), OfPolicy(now, old), IsFree(spec, now.IPs) ? [] : OfCluster(now, old), OfAddresses(now, old)];
        return stages.Select(stage => stage.ToList()).FirstOrDefault(errors => errors.Count > 0) ?? [];
    }

    // Without an address and without pods it may name any family, whatever the cluster has.
    private static bool IsFree(ApiObject spec, List<string> ips) => ips is [Headless, ..] && (spec.GetObject("selector")?.Count ?? 0) == 0;

    private static FieldPath Path(string field) => FieldPath.Of("spec", field);

    private static string FamilyOf(string ip) => ip.Contains(':', StringComparison.Ordinal) ? "IPv6" : "IPv4";

    private IPNetwork? RangeOf(string family) => ranges.All.Where(range => range.Family().Name() == family).Cast<IPNetwork?>().FirstOrDefault();

    private IEnumerable<IPNetwork> RangesOf(string family) => ranges.All.Concat(additional()).Where(range => range.Family().Name() == family);

    private void AddFamilies(Fields now, bool isFree)
    {
        if (now.IPs is not [Headless, ..])
        {
            now.Families.AddRange([.. now.IPs.Skip(now.Families.Count).Select(FamilyOf).Except(now.Families)]);
        }

        if (now.Families.Count == 0)
        {
            now.Families.Add(ranges.First.Family().Name());
        }

        if (now is { Policy: PreferDualStack or RequireDualStack, Families: [var first] } && (isFree || ranges.IsDual))
        {
            now.Families.Add(first == "IPv4" ? "IPv6" : "IPv4");
        }
    }

    private void AddAddresses(Fields now, Func<IEnumerable<IPNetwork>, string> pick)
    {
        var wanted = now.IPs is [Headless, ..] ? 0 : Math.Min(now.Families.Count, now.Policy == SingleStack ? 1 : 2);
        while (now.IPs.Count < wanted && RangeOf(now.Families[now.IPs.Count]) is not null)
        {
            now.IPs.Add(pick(RangesOf(now.Families[now.IPs.Count])));
        }
    }

    private static IEnumerable<FieldError> OfList(Fields now)
    {
        var complaint = now.IPs switch
        {
            [Headless, _, ..] => "'None' must be the first and only value",
            { Count: > 2 } => "may only hold up to 2 values",
            [var first, var second] when AddressRules.TryParse(second, out _) && FamilyOf(first) == FamilyOf(second) => "may specify no more than one IP for each IP family",
            _ => null,
        };
        if (complaint is not null)
        {
            yield return FieldError.Invalid(Path("clusterIPs"), ApiArray.OfStrings(now.IPs), complaint);
            yield break;
        }

        foreach (var (index, ip) in now.IPs is [Headless] ? [] : now.IPs.Index())
        {
            var family = now.Families.ElementAtOrDefault(index) ?? FamilyOf(ip);
            if ((AddressRules.Complaint(ip) ?? (family == FamilyOf(ip) ? null : $"expected an {family} value as indicated by `ipFamilies[{index}]`")) is { } wrong)
            {
                yield return FieldError.Invalid(Path("clusterIPs").Index(index), ip, wrong);
            }
        }
    }

    private static IEnumerable<FieldError> OfPolicy(Fields now, Fields old)
    {
        const string Dual = "must be 'RequireDualStack' or 'PreferDualStack' when multiple";
        string?[] complaints = now.Policy == SingleStack
            ? [now.IPs.Count > 1 ? $"{Dual} cluster IPs are specified" : null, now.Families.Count > 1 ? $"{Dual} IP families are specified" : null]
            :
            [
                now.IPs.Count == 1 && old.IPs.Count > 1 ? "must be 'SingleStack' to release the secondary cluster IP" : null,
                now.Families.Count == 1 && old.Families.Count > 1 ? "must be 'SingleStack' to release the secondary IP family" : null,
            ];
        return complaints.OfType<string>().Select(complaint => FieldError.Invalid(Path("ipFamilyPolicy"), now.Policy, complaint));
    }

    private IEnumerable<FieldError> OfCluster(Fields now, Fields old)
    {
        if (now.Policy == RequireDualStack && !ranges.IsDual)
        {
            yield return FieldError.Invalid(Path("ipFamilyPolicy"), now.Policy, "this cluster is not configured for dual-stack services");
        }

        foreach (var (index, family) in now.Families.Index().Where(f => RangeOf(f.Item) is null && !old.Families.Contains(f.Item)))
        {
            yield return FieldError.Invalid(Path("ipFamilies").Index(index), family, "not configured on this cluster");
        }
    }

    private IEnumerable<FieldError> OfAddresses(Fields now, Fields old)
    {
        foreach (var (index, ip) in now.IPs.Index().Where(i => i.Item != Headless && !old.IPs.Contains(i.Item)))
        {
            if (index < old.IPs.Count)
            {
                yield return FieldError.Invalid(Path("clusterIPs").Index(index), ApiArray.OfStrings(now.IPs), "may not change once set");
            }
            else if (!RangesOf(FamilyOf(ip)).Any(range => range.Contains(IPAddress.Parse(ip))))
            {
                var valid = string.Join(", ", RangesOf(FamilyOf(ip)).DefaultIfEmpty(ranges.First));
                yield return FieldError.Invalid(
                    Path("clusterIPs"),
                    ApiArray.OfStrings(now.IPs),
                    $"failed to allocate IP {ip}: the provided IP ({ip}) is not in the valid range. The range of valid IPs is {valid}");
            }
            else if (isReserved(IPAddress.Parse(ip).ToString()))
            {
                yield return FieldError.Invalid(Path("clusterIPs"), ApiArray.OfStrings(now.IPs), $"failed to allocate IP {ip}: provided IP is already allocated");
            }
        }
    }

    /// <summary>The three fields, in lists of their own.</summary>
    private sealed record Fields(List<string> IPs, List<string> Families, string? Policy)
    {
        public static Fields Of(ApiObject? spec)
        {
            List<string> ips = [.. (spec?.GetArray("clusterIPs")?.Strings ?? []).Where(ip => ip.Length > 0)];
            return new(ips.Count == 0 && spec?.GetString("clusterIP") is { Length: > 0 } one ? [one] : ips, [.. spec?.GetArray("ipFamilies")?.Strings ?? []], spec?.GetString("ipFamilyPolicy"));
        }

        public bool IsSame(Fields other) => Policy == other.Policy && IPs.SequenceEqual(other.IPs) && Families.SequenceEqual(other.Families);

        /// <summary>Whether the second address or family is left out while the policy wants it.</summary>
        public bool Releases(Fields old) => Policy != SingleStack && ((IPs.Count == 1 && old.IPs.Count > 1) || (Families.Count == 1 && old.Families.Count > 1));
    }
}

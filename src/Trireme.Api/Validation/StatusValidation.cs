using Trireme.Api.Documents;

namespace Trireme.Api.Validation;

/// <summary>What may be written to the status of an object. Other machines act on the addresses in it.</summary>
internal static class StatusValidation
{
    public static bool Holds(Place root, string condition) => root["status"]["conditions"].Items.Exists(c => c["type"].Text == condition && c["status"].Text == "True");

    public static void Counts(Place root, Place old)
    {
        var status = root["status"];
        status.Each((status.Value?.AsObject() ?? []).Names, field => field.InvalidIf(field.Number < 0, Checks.NotNegative));
        status["collisionCount"].InvalidIf((status["collisionCount"].Number ?? 0) < old["status"]["collisionCount"].Number, "cannot be decremented");
    }

    public static void Amounts(Place root) => root["status"].Each(["capacity", "allocatable"], list => list.Entries.ToList().ForEach(entry => entry.Value.NotNegative()));

    public static void Replicas(Place root, Place old)
    {
        var status = root["status"];
        Counts(root, old);
        foreach (var part in ((string[])["updatedReplicas", "fullyLabeledReplicas", "currentReplicas", "readyReplicas", "availableReplicas"]).Select(name => status[name]))
        {
            part.InvalidIf(part.Schema is not null && (part.Number ?? 0) > (status["replicas"].Number ?? 0), "cannot be greater than status.replicas");
        }

        status["availableReplicas"].InvalidIf(status["availableReplicas"].Number > (status["readyReplicas"].Number ?? 0), "cannot be greater than readyReplicas");
    }

    public static void Namespace(Place root, Place old)
    {
        var (phase, when) = old["metadata"]["deletionTimestamp"].IsSet ? ("Terminating", "not empty") : ("Active", "empty");
        root["status"]["phase"].At(root["status"]["Phase"]).InvalidIf(root["status"]["phase"].Text != phase, $"may only be '{phase}' if `deletionTimestamp` is {when}");
    }

    public static void Service(Place root, Place old)
    {
        if (!Entries(root).Forbid("may only be used when `spec.type` is 'LoadBalancer'", root["spec"]["type"].Text != "LoadBalancer"))
        {
            return;
        }

        LoadBalancer(root, old);
        foreach (var entry in Entries(root).Items)
        {
            var mode = entry["ipMode"];
            _ = entry["ip"].IsEmpty ? mode.Forbid("may not be specified when `ip` is not set") : mode.OneOf("Proxy", "VIP");
        }
    }

    public static void LoadBalancer(Place root, Place old)
    {
        var known = Entries(old).Items.Select(entry => entry["ip"].Text).ToHashSet();
        foreach (var entry in Entries(root).Items)
        {
            _ = entry["ip"].IsEmpty || known.Contains(entry["ip"].Text) || entry["ip"].Address();
            entry["hostname"].CheckIfSet(NameRules.Dns1123Subdomain);
            entry["hostname"].InvalidIf(AddressRules.TryParse(entry["hostname"].Text, out _), "must be a DNS name, not an IP address");
        }
    }

    public static void Pod(Place root, Place old)
    {
        var status = root["status"];
        PodUpdateValidation.Annotations(root, old);
        status["nominatedNodeName"].CheckIfSet(NameRules.Dns1123Subdomain);
        foreach (var (one, list) in (ReadOnlySpan<(string, string)>)[("podIP", "podIPs"), ("hostIP", "hostIPs")])
        {
            if (status[one].Differs(old["status"][one]) || status[list].Differs(old["status"][list]))
            {
                var all = status[list].Items.ConvertAll(address => address["ip"].Text);
                all = status[one].IsEmpty || all.Contains(status[one].Text) ? all : [status[one].Text, .. all];
                status[list].With(ApiArray.OfStrings(all)).Items.ForEach(address => address.Address());
                status[list].InvalidIf(Checks.RepeatsFamily(all), "may specify no more than one IP for each IP family");
            }
        }
    }

    private static Place Entries(Place root) => root["status"]["loadBalancer"]["ingress"];
}

using System.Text;

namespace Trireme.Api.Validation;

/// <summary>Checks that fields of many kinds share.</summary>
internal static class Checks
{
    public const string NotNegative = "must be greater than or equal to 0";
    public const string Immutable = "field is immutable";
    private const int AnnotationsMaxBytes = 256 * 1024;

    public static void RequireAll(this Place owner, params ReadOnlySpan<string> fields)
    {
        foreach (var field in fields)
        {
            owner[field].Require();
        }
    }

    /// <summary>Applies a rule that Kubernetes applies twice: its findings are causes twice, and once in the message.</summary>
    public static void Twice(this Place place, Action<Place> rule)
    {
        var before = place.Errors.Count;
        rule(place);
        place.Errors[before..].ForEach(error => place.Add(error));
    }

    /// <summary>Applies a rule for all objects once more, as Kubernetes does for the changes of some kinds. Where nothing was found it would find nothing.</summary>
    public static void Again(this Place place, Action<Place> rule)
    {
        if (place.Errors.Count > 0)
        {
            rule(place);
        }
    }

    public static void NoneNegative(this Place owner, params ReadOnlySpan<string> fields) => owner.Each(fields, static field => field.NotNegative());

    /// <summary>An IP address; one <paramref name="forTraffic"/> may not lead back into the machine that sends to it.</summary>
    public static bool Address(this Place address, bool forTraffic = false) =>
        (AddressRules.Complaint(address.Text) ?? (forTraffic ? AddressRules.SpecialComplaint(address.Text) : null)) is not { } complaint || address.InvalidIf(true, complaint);

    public static bool Range(this Place range) => AddressRules.RangeComplaint(range.Text) is not { } complaint || range.InvalidIf(true, complaint);

    public static bool RepeatsFamily(IEnumerable<string> addresses) => addresses.CountBy(a => a.Contains(':', StringComparison.Ordinal)).Any(family => family.Value > 1);

    public static bool Port(this Place port) => port.Between(1, ushort.MaxValue);

    public static bool PortOrName(this Place port) => port.Value?.AsString() is null ? port.With(port.Value ?? 0).Port() : port.Check(NameRules.PortName);

    public static void CountOrPercent(this Place value, bool capAtHundred = true)
    {
        const string Form = "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')";
        if (value.Value?.AsString() is not { } text)
        {
            value.NotNegative();
        }
        else if (value.InvalidIf(text is not [_, .., '%'] || !text[..^1].All(char.IsAsciiDigit) || !int.TryParse(text[..^1], out _), Form))
        {
            value.InvalidIf(capAtHundred && int.TryParse(text[..^1], out var percent) && percent > 100, "must not be greater than 100%");
        }
    }

    public static bool IsZero(this Place countOrPercent) => countOrPercent.Number == 0 || countOrPercent.Text is "0%" or "0";

    public static bool NoBacksteps(this Place path) => path.InvalidIf(path.Text.Split('/').Contains(".."), "must not contain '..'");

    public static void RelativePath(this Place path)
    {
        path.InvalidIf(path.Text.StartsWith('/'), "must be a relative path");
        path.NoBacksteps();
    }

    /// <summary>Seconds for which a token of a service account is asked.</summary>
    public static void TokenLifetime(this Place seconds)
    {
        seconds.InvalidIf(seconds.Number < 600, "may not specify a duration less than 10 minutes");
        seconds.InvalidIf(seconds.Number > 1L << 32, "may not specify a duration larger than 2^32 seconds");
    }

    public static void DomainPrefixedPath(this Place name)
    {
        var parts = name.Text.Split('/', 2);
        if (name.Require() && name.InvalidIf(parts is not [[_, ..], [_, ..]], "must be a domain-prefixed path (such as \"acme.io/foo\")"))
        {
            name.With(parts[0]).Check(NameRules.Dns1123Subdomain);
            name.With(parts[1]).InvalidIf(
                !parts[1].All(c => char.IsAsciiLetterOrDigit(c) || "/-._~%!$&'()*+,;=:".Contains(c, StringComparison.Ordinal)),
                @"Invalid path (regex used for validation is '[A-Za-z0-9/\-._~%!$&'()*+,;=:]+')");
        }
    }

    /// <summary>Of a driver of volumes or devices.</summary>
    public static void DriverName(this Place name)
    {
        if (name.Require())
        {
            name.MaxBytes(NameRules.LabelMaxLength);
            name.Check(text => NameRules.Dns1123Subdomain(text.ToLowerInvariant()));
        }
    }

    public static void Labels(this Place labels)
    {
        foreach (var (key, value) in labels.Value?.AsObject() ?? [])
        {
            labels.With(key).Check(NameRules.QualifiedName);
            labels.With(value).Check(NameRules.LabelValue);
        }
    }

    public static void Annotations(this Place annotations)
    {
        var total = 0L;
        foreach (var (key, value) in annotations.Value?.AsObject() ?? [])
        {
            annotations.With(key).Check(static text => NameRules.QualifiedName(text.ToLowerInvariant()));
            total += Encoding.UTF8.GetByteCount(key) + Encoding.UTF8.GetByteCount(value.AsString() ?? "");
        }

        if (total > AnnotationsMaxBytes)
        {
            annotations.Add(FieldError.TooLong(annotations.Path, AnnotationsMaxBytes));
        }
    }

    /// <summary>The metadata of a template of claims: labels and annotations, and nothing else.</summary>
    public static void TemplateMetadata(this Place metadata)
    {
        metadata["labels"].Labels();
        metadata["annotations"].Annotations();
        foreach (var (name, _) in metadata.Value?.AsObject() ?? [])
        {
            // Kubernetes makes the path of its own name for the field, UID, with a small first letter.
            metadata[name].At(metadata[name == "uid" ? "uID" : name]).Forbid("cannot be set", name is not ("labels" or "annotations"));
        }
    }

    public static bool LabelSelector(this Place selector)
    {
        var before = selector.Errors.Count;
        selector["matchLabels"].Labels();
        selector["matchExpressions"].Items.ForEach(expression => expression.Requirement());
        return selector.Errors.Count == before;
    }

    /// <summary>Key, operator and values of a selector; that of nodes <paramref name="compares"/> numbers too.</summary>
    public static void Requirement(this Place expression, bool compares = false, bool ofLabelValues = true)
    {
        var values = expression["values"];
        _ = expression["operator"].Text switch
        {
            "In" or "NotIn" => values.Require("must be specified when `operator` is 'In' or 'NotIn'"),
            "Exists" or "DoesNotExist" => values.Forbid("may not be specified when `operator` is 'Exists' or 'DoesNotExist'"),
            "Gt" or "Lt" when compares => values.RequiredIf(values.Count != 1, "must be specified single value when `operator` is 'Lt' or 'Gt'"),
            _ => expression["operator"].InvalidIf(true, "not a valid selector operator"),
        };
        expression["key"].Check(NameRules.QualifiedName);
        if (ofLabelValues)
        {
            values.Items.ForEach(value => value.Check(NameRules.LabelValue));
        }
    }

    /// <summary>A copy of an object without some fields, to be compared with another.</summary>
    public static Place Without(this Place owner, params string[] fields)
    {
        var copy = owner.Value?.AsObject()?.Clone() ?? [];
        copy.RemoveAll(fields.Contains);
        return owner with { Value = copy };
    }
}

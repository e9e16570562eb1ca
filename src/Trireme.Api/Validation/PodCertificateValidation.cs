namespace Trireme.Api.Validation;

/// <summary>PodCertificateRequests and their volume source (KEP-4317). The API server checks keys and chains.</summary>
internal static class PodCertificateValidation
{
    private const int MinSeconds = 3600;
    private const int MaxUidBytes = 128;
    private static readonly string[] s_subjects = ["pod", "serviceAccount", "node"];

    public static void Create(Place root)
    {
        var spec = root["spec"];
        AccessValidation.SignerName(spec["signerName"]);
        UserAnnotations(spec["unverifiedUserAnnotations"]);
        foreach (var subject in s_subjects)
        {
            var uid = spec[subject + "UID"];
            spec[subject + "Name"].Check(NameRules.Dns1123Subdomain);
            uid.InvalidIf(uid.IsEmpty, "must not be empty");
            uid.MaxBytes(MaxUidBytes);
        }

        var (seconds, max) = (spec["maxExpirationSeconds"], MaxSeconds(spec["signerName"].Text));
        seconds.InvalidIf(
            seconds.Number < MinSeconds || seconds.Number > max,
            $"must be in the range [{MinSeconds}, {max}]"
        );
    }

    public static void Status(Place root, Place old)
    {
        var status = root["status"];
        foreach (var (index, condition) in status["conditions"].Items.Index())
        {
            condition["type"].OneOf("Issued", "Denied", "Failed");
            condition["type"]
                .InvalidIf(
                    index > 0,
                    "There may be at most one condition with type \"Issued\", \"Denied\", or \"Failed\""
                );
            condition["status"].OneOf("True");
            condition.RequireAll("reason", "lastTransitionTime");
        }

        if (status.Differs(old["status"]) && TransitionError(root, old) is { } error)
        {
            status.Add(FieldError.InvalidWhole(status.Path, error));
        }
    }

    /// <summary>Checks a volume source, and returns the paths of its files.</summary>
    public static List<Place> Projection(Place source)
    {
        AccessValidation.SignerName(source["signerName"]);
        UserAnnotations(source["userAnnotations"]);
        source["keyType"]
            .With(source["keyType"].Text)
            .OneOf("RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519");
        var (seconds, max) = (source["maxExpirationSeconds"], MaxSeconds(source["signerName"].Text));
        seconds.InvalidIf(seconds.Number < MinSeconds, $"if provided, maxExpirationSeconds must be >= {MinSeconds}");
        seconds.InvalidIf(seconds.Number > max, $"if provided, maxExpirationSeconds must be <= {max}");
        var paths = source.Given("credentialBundlePath", "keyPath", "certificateChainPath");
        source.RequiredIf(
            paths.Count == 0,
            "specify at least one of credentialBundlePath, keyPath, and certificateChainPath"
        );
        return paths.ConvertAll(path => source[path]);
    }

    private static string? TransitionError(Place root, Place old)
    {
        if (!old["status"]["conditions"].IsEmpty)
        {
            return "immutable after PodCertificateRequest is issued, denied, or failed";
        }

        if (root["status"]["conditions"].IsEmpty)
        {
            return "status is immutable unless transitioning to \"Issued\", \"Denied\", or \"Failed\"";
        }

        return StatusValidation.Holds(root, "Issued") || root["status"].Count == 1
            ? null
            : "non-condition status fields must be empty when denying or failing the PodCertificateRequest";
    }

    private static int MaxSeconds(string signer)
    {
        var isKubernetes = $".{signer.Split('/')[0]}".EndsWith(".kubernetes.io", StringComparison.Ordinal);
        return (isKubernetes ? 1 : 91) * 24 * 3600;
    }

    private static void UserAnnotations(Place annotations)
    {
        annotations.Annotations();
        foreach (var (key, _) in annotations.Entries)
        {
            key.At(annotations)
                .InvalidIf(
                    !key.Text.Contains('/', StringComparison.Ordinal),
                    "must be a domain-prefixed key (such as \"acme.io/foo\")"
                );
        }
    }
}

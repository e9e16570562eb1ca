using System.Text;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Api.Validation;

/// <summary>ConfigMaps and Secrets.</summary>
internal static class ConfigValidation
{
    private const int MaxBytes = 1024 * 1024;

    public static void ConfigMap(Place map)
    {
        foreach (var (key, _) in map["binaryData"].IsSet ? map["data"].Entries : [])
        {
            key.InvalidIf(map["binaryData"][key.Text].IsSet, "duplicate of key present in binaryData");
        }

        if (Content(map["data"], Encoding.UTF8.GetByteCount) + Content(map["binaryData"], DecodedLength) > MaxBytes)
        {
            // The whole object is too long: Kubernetes names no field.
            map.Add(FieldError.TooLong(FieldPath.Of(""), MaxBytes));
        }
    }

    public static void Secret(Place secret)
    {
        var data = secret["data"];
        if (Content(data, DecodedLength) > MaxBytes)
        {
            data.Add(FieldError.TooLong(data.Path, MaxBytes));
        }

        _ = secret["type"].Text switch
        {
            WellKnownSecretTypes.ServiceAccountToken => secret["metadata"]["annotations"].Key(WellKnownAnnotations.ServiceAccountName).Require(),
            "kubernetes.io/dockerconfigjson" => Has(".dockerconfigjson") && Json(data.Key(".dockerconfigjson")),
            "kubernetes.io/dockercfg" => Has(".dockercfg") && Json(data.Key(".dockercfg")),
            "kubernetes.io/basic-auth" when data.Given("username", "password") is [] => Has("username") & Has("password"),
            "kubernetes.io/ssh-auth" => data.Key("ssh-privatekey").Require(),
            "kubernetes.io/tls" => Has("tls.crt") & Has("tls.key"),
            _ => true,
        };

        bool Has(string key) => data.Key(key).RequiredIf(!data[key].IsSet);
    }

    public static void Update(Place now, Place old) =>
        Array.ForEach(["immutable", "data", "binaryData"], field => now[field].ForbiddenIf(old["immutable"].IsTrue && now[field].Differs(old[field]), "field is immutable when `immutable` is set"));

    /// <returns>The bytes of its values.</returns>
    private static long Content(Place map, Func<string, int> length)
    {
        var total = 0L;
        foreach (var (key, value) in map.Entries)
        {
            key.Check(NameRules.ConfigMapKey);
            total += length(value.Text);
        }

        return total;
    }

    private static int DecodedLength(string base64) => base64.AsSpan().TrimEnd('=').Length * 3 / 4;

    private static bool Json(Place encoded)
    {
        try
        {
            ApiNode.Parse(Base64Text.Decode(encoded.Text));
            return true;
        }
        catch (FormatException e)
        {
            return encoded.With("<secret contents redacted>").InvalidIf(true, e.Message);
        }
    }
}

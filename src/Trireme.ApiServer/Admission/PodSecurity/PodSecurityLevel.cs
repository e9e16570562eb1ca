using System.Globalization;
using Trireme.Api.Documents;
using Trireme.Api.Pods;

namespace Trireme.ApiServer.Admission.PodSecurity;

/// <summary>What a namespace's labels demand in one mode: a level as a version of Kubernetes defines it.</summary>
internal readonly record struct PodSecurityLevel(string Name, string Version)
{
    public const string Prefix = "pod-security.kubernetes.io/";
    private const string Latest = "latest";

    public static bool IsName(string text) => text is "privileged" or "baseline" or "restricted";

    public static bool IsVersion(string text) => MinorOf(text) is not null;

    /// <summary>That of <c>enforce</c>, <c>audit</c> or <c>warn</c>.</summary>
    public static PodSecurityLevel Of(ApiDocument? @namespace, string mode, PodSecurityDefaults defaults)
    {
        var (name, version) = (@namespace?.Metadata.GetLabel(Prefix + mode), @namespace?.Metadata.GetLabel($"{Prefix}{mode}-version"));
        name = string.IsNullOrEmpty(name) ? defaults.LevelOf(mode, @namespace?.Metadata.Name) : name;

        // Nobody can write an unknown level any more; one that is there must not open what it was to close.
        return new(string.IsNullOrEmpty(name) ? "privileged" : IsName(name) ? name : mode == "enforce" ? "restricted" : "privileged", version is not null && IsVersion(version) ? version : Latest);
    }

    /// <summary>What is against it in a pod, or in the template of one: each a reason, and the details in brackets.</summary>
    public List<string> Findings(ApiObject template)
    {
        if (Name == "privileged")
        {
            return [];
        }

        var pod = new PodSecurityPod(template.GetObject("metadata"), template.GetObject("spec"), MinorOf(Version)!.Value);
        return Name == "restricted" ? [.. BaselineChecks.Run(pod, isRestricted: true), .. RestrictedChecks.Run(pod)] : [.. BaselineChecks.Run(pod, isRestricted: false)];
    }

    /// <summary>The findings as one text; null for none.</summary>
    public string? Violation(ApiObject template) => Findings(template) is [_, ..] findings ? $"PodSecurity \"{this}\": {string.Join(", ", findings)}" : null;

    public override string ToString() => $"{Name}:{Version}";

    private static int? MinorOf(string version) => version switch
    {
        Latest => int.MaxValue,
        ['v', '1', '.', .. var digits] when digits is not ['0', _, ..] && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var minor) => minor,
        _ => null,
    };
}

using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Api.Volumes;

/// <summary>A command that runs in a pod before or after its volumes are captured, in Velero's annotations.</summary>
/// <param name="Container">By default the pod's first.</param>
/// <param name="Command">Runs without a shell.</param>
/// <param name="Timeout">By default 30 s, and at most <see cref="MaxTimeout"/>.</param>
/// <param name="MayFail">Whether <c>on-error</c> is <c>Continue</c>.</param>
public sealed record BackupHook(string Container, IReadOnlyList<string> Command, TimeSpan Timeout, bool MayFail)
{
    public const string Pre = "pre";
    public const string Post = "post";

    /// <summary>A hook holds up the backups of its pod, and a share of the cluster's budget for backups.</summary>
    public static readonly TimeSpan MaxTimeout = TimeSpan.FromMinutes(10);

    /// <summary>Whether the annotation asks for more than <see cref="MaxTimeout"/>.</summary>
    public bool IsTimeoutCut { get; init; }

    public static bool IsDeclaredBy(Pod pod) => CommandText(pod, Pre) is not null || CommandText(pod, Post) is not null;

    /// <summary>Null if there is none.</summary>
    /// <exception cref="ConfigurationException">An annotation is invalid.</exception>
    public static BackupHook? Of(Pod pod, string phase)
    {
        if (CommandText(pod, phase) is not { } text)
        {
            return null;
        }

        var timeout = TimeSpan.FromSeconds(30);
        if (Read(pod, phase, "timeout") is { } given && !(GoDuration.TryParse(given, out timeout) && timeout.Ticks > 0))
        {
            throw new ConfigurationException($"{Key(phase, "timeout")} must be a duration with a unit, such as 300s");
        }

        var container = Read(pod, phase, "container") ?? pod.Spec?.Containers?.FirstOrDefault()?.Name ?? "";
        var mayFail = string.Equals(Read(pod, phase, "on-error"), "Continue", StringComparison.OrdinalIgnoreCase);
        var hook = new BackupHook(
            container,
            text.StartsWith('[') ? ParseCommand(text, phase) : [text],
            timeout,
            mayFail
        );
        return timeout > MaxTimeout ? hook with { Timeout = MaxTimeout, IsTimeoutCut = true } : hook;
    }

    // On a local volume, freezing the file system would stop the node's whole disk. Snapshots and our own freeze
    // make it unnecessary, so such hooks are left out.
    private static string? CommandText(Pod pod, string phase) =>
        Read(pod, phase, "command") is { Length: > 0 } text
        && !text.Contains("fsfreeze", StringComparison.Ordinal)
        && !text.Contains("xfs_freeze", StringComparison.Ordinal)
            ? text
            : null;

    private static string Key(string phase, string field) => $"{phase}.hook.backup.velero.io/{field}";

    private static string? Read(Pod pod, string phase, string field) =>
        pod.Metadata.Annotations?.GetValueOrDefault(Key(phase, field))?.Trim();

    private static List<string> ParseCommand(string text, string phase)
    {
        try
        {
            if (ApiNode.Parse(text) is ApiArray { Count: > 0 } words && words.Strings.Count() == words.Count)
            {
                return [.. words.Strings];
            }
        }
        catch (Exception error) when (error is ApiDocumentException or JsonException)
        {
            // Reported below.
        }

        throw new ConfigurationException($"{Key(phase, "command")} must be one word or a JSON array of strings");
    }
}

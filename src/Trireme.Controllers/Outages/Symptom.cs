using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Controllers.Outages;

/// <summary>An object, or a part of the cluster, that can have a problem.</summary>
internal sealed record Subject(string Kind, string Namespace, string Name)
{
    public static Subject Storage { get; } = Part("Replicated storage");

    public string NextStep =>
        Kind switch
        {
            "Deployment" or "StatefulSet" or "DaemonSet" => $"Run 'trireme why {Namespace}/{Name}'.",
            _ when Namespace.Length > 0 => $"Run 'kubectl -n {Namespace} describe {Kind.ToLowerInvariant()} {Name}'.",
            _ => "Run 'trireme status' and 'trireme why'.",
        };

    public static Subject Of<T>(T obj)
        where T : class, IKubernetesObject<T> =>
        new(T.Resource.Kind, obj.Metadata.Namespace ?? "", obj.Metadata.Name ?? "");

    /// <summary>The API accepts any text in a reference, which could overfill the report or alter the next step.</summary>
    public static Subject OfReference(string? kind, string? space, string? name) =>
        new(Sanitize(kind, maxLength: 63), space ?? "", Sanitize(name, maxLength: 253));

    public static Subject OfNode(string name) => new("Node", "", name);

    public static Subject Part(string name) => new("", "", name);

    public override string ToString() =>
        Namespace.Length > 0 ? $"{Kind} {Namespace}/{Name}" : $"{Kind} {Name}".TrimStart();

    private static string Sanitize(string? text, int maxLength) =>
        string.Concat(
            (text ?? "").Take(maxLength).Select(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '.' ? c : '_')
        );
}

/// <summary>Why something does not work.</summary>
/// <param name="Reason">One CamelCase word.</param>
/// <param name="Message">The evidence.</param>
/// <param name="Node">The node that is to blame, if any.</param>
internal sealed record Cause(string Reason, string Message, string? Node = null)
{
    public const string NodeLost = "NodeLost";
    public const string NodeNotReady = "NodeNotReady";
    public const string Unschedulable = "Unschedulable";
    public const string VolumePending = "VolumePending";
    public const string CrashLoop = "CrashLoop";
    public const string Initializing = "Initializing";
    public const string NotReady = "NotReady";
    public const string RolledBack = "RolledBack";
    public const string Starting = "Starting";
    public const string Terminating = "Terminating";

    private const int MaxLength = 400;

    /// <summary>One line of limited length, without a full stop.</summary>
    public string Message { get; } = Truncate(Message).ReplaceLineEndings(" ").TrimEnd('.', ' ');

    /// <summary>The pod whose events may say more.</summary>
    public Pod? Pod { get; init; }

    /// <summary>Bounds text from an object, which can be a megabyte long, before each round copies or parses it.</summary>
    public static string Truncate(string? text) => SecretPatterns.Truncate(text, MaxLength);

    public bool Mentions(string name) =>
        Message.Split(' ').Any(word => word.Trim('.', ',', ':', ';', '(', ')') == name);
}

/// <summary>Something that is wrong at this moment. It becomes an outage if it lasts or keeps returning.</summary>
internal sealed record Symptom(Subject Subject, Cause Cause, OutageKind Kind)
{
    /// <summary>Separates symptoms of one subject, so that the pods of a long rollout do not add up.</summary>
    public string? Instance { get; init; }

    /// <summary>The subject's generation. A symptom that returns after a change is not flapping.</summary>
    public long? Generation { get; init; }

    /// <summary>Whether each drain or reboot can cause it briefly: pods move, Ceph elects and peers, and paths break.</summary>
    public bool FollowsMaintenance =>
        Generation is not null || Subject == Subject.Storage || Cause.Reason == NodeProblems.Network;

    /// <summary>When it began according to the API, if known.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>Under what it is reported.</summary>
    public Subject Root { get; init; } = Cause.Node is null ? Subject : Subject.OfNode(Cause.Node);

    /// <summary>The applications that depend on the subject.</summary>
    public IReadOnlyList<Subject> Dependents { get; init; } = [];

    /// <summary>An expected symptom starts no outage, and ends none.</summary>
    public bool IsExpected { get; init; }

    /// <summary>How long it must last. Causes come before their effects, and all leave time for delivery.</summary>
    public TimeSpan Delay { get; init; } =
        TimeSpan.FromSeconds(
            Kind switch
            {
                OutageKind.ReplicaFailing => 30,
                OutageKind.StorageDegraded or OutageKind.NodeDegraded => 80,
                OutageKind.RouteFailing => 100,
                OutageKind.WorkloadUnavailable => 120,
                OutageKind.VolumeStuck or OutageKind.RolloutStuck or OutageKind.PodStuck => 130,
                OutageKind.CertificateFailing => 420, // the third order has failed by then
                _ => 60,
            }
        );

    public Symptom WithDelayOfAtLeast(TimeSpan delay) => delay > Delay ? this with { Delay = delay } : this;
}

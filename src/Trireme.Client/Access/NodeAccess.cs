using System.Collections.Concurrent;
using Trireme.Api;
using Trireme.Api.Models.Authorization.V1;

namespace Trireme.Client.Access;

/// <summary>A client, as its certificate or token says.</summary>
public sealed record Caller(string Name, IReadOnlyList<string> Groups);

/// <summary>Asks the API whether a client may access a subresource of this node.</summary>
/// <remarks>
/// https://kubernetes.io/docs/reference/access-authn-authz/kubelet-authn-authz/#kubelet-authorization,
/// with its cache durations.
/// Running something in a container needs <c>create</c>, also where the protocol begins with a GET.
/// </remarks>
public sealed class NodeAccess(IApiClient client, string node, TimeProvider time)
{
    private const string Proxy = "proxy";
    private const int MaxRemembered = 1024;

    private static readonly TimeSpan s_allowedFor = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_refusedFor = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<Question, (bool Allowed, long At)> _answers = new();

    /// <summary>Whether a client may make a request.</summary>
    /// <exception cref="ApiException">The API refuses to say.</exception>
    /// <exception cref="ApiUnavailableException">No API server answers.</exception>
    public async Task<bool> MayAsync(Caller who, string method, string? path, CancellationToken cancellationToken)
    {
        var (verb, subresource) = RightFor(method, path);

        // No name of a group holds a line break.
        var question = new Question(who.Name, string.Join('\n', who.Groups), verb, subresource);
        return await AskAsync(question, who, cancellationToken)
            || (subresource != Proxy && await AskAsync(question with { Subresource = Proxy }, who, cancellationToken));
    }

    /// <summary>The right that a request needs: a verb on a subresource of the node.</summary>
    public static (string Verb, string Subresource) RightFor(string method, string? path)
    {
        var first = (path ?? "").Split('/', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault() ?? "";
        if (first is "exec" or "attach" or "portForward" or "run")
        {
            return ("create", Proxy);
        }

        var verb = method switch
        {
            "POST" => "create",
            "PUT" => "update",
            "PATCH" => "patch",
            "DELETE" => "delete",
            _ => "get",
        };
        return first switch
        {
            "healthz" or "pods" or "metrics" or "stats" => (verb, first),
            "logs" => (verb, "log"),
            _ => (verb, Proxy),
        };
    }

    private async Task<bool> AskAsync(Question question, Caller who, CancellationToken cancellationToken)
    {
        if (
            _answers.TryGetValue(question, out var known)
            && time.GetElapsedTime(known.At) < (known.Allowed ? s_allowedFor : s_refusedFor)
        )
        {
            return known.Allowed;
        }

        var review = await client.CreateAsync(
            new SubjectAccessReview
            {
                Spec = new SubjectAccessReviewSpec
                {
                    User = who.Name,
                    Groups = [.. who.Groups.Union([WellKnownUsers.Authenticated])],
                    ResourceAttributes = new ResourceAttributes
                    {
                        Verb = question.Verb,
                        Version = "v1",
                        Resource = "nodes",
                        Subresource = question.Subresource,
                        Name = node,
                    },
                },
            },
            cancellationToken
        );
        if (_answers.Count >= MaxRemembered)
        {
            _answers.Clear();
        }

        var allowed = review.Status?.Allowed == true;
        _answers[question] = (allowed, time.GetTimestamp());
        return allowed;
    }

    private sealed record Question(string User, string Groups, string Verb, string Subresource);
}

using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>An Ingress to the pods <c>a</c>, <c>b</c> and, unless there are only two, <c>c</c>.</summary>
internal sealed class ReplicatedSite(Rig rig, Site site, Echo[] pods)
{
    public Site Site => site;

    public Echo[] Pods => pods;

    public Echo C => pods[2];

    public static Task<ReplicatedSite> CreateAsync(Rig rig, params string[] annotations) =>
        CreateAsync(rig, 3, annotations);

    public static async Task<ReplicatedSite> CreateAsync(Rig rig, int replicas, params string[] annotations)
    {
        var site = await Site.CreateAsync(rig);
        var names = "abc"[..replicas].Select(char.ToString).ToList();
        List<Echo> pods = [site.Backend];
        foreach (var name in names.Skip(1))
        {
            pods.Add(rig.Own(await Echo.StartAsync(name)));
            await rig.EndpointAsync(site.Namespace, "a", name, pods[^1].Port);
        }

        await site.ApplyAsync("i", "/", annotations);
        await Rig.BecomesAsync($"{names[^1]} /", () => site.AskAsync("/"));
        return new ReplicatedSite(rig, site, [.. pods]);
    }

    /// <summary>How many requests that begin like this have reached any pod.</summary>
    public int Arrivals(string prefix) =>
        pods.Sum(pod => pod.Seen.Count(seen => seen.StartsWith(prefix, StringComparison.Ordinal)));

    /// <summary>The <c>Cookie</c> header of a session on each pod.</summary>
    public async Task<Dictionary<string, string>> OpenSessionsAsync()
    {
        var cookies = new Dictionary<string, string>();
        while (cookies.Count < pods.Length)
        {
            using var response = await site.Plain.SendAsync(site.Host + "/");
            var pod = (await response.Content.ReadAsStringAsync(Rig.Token))[..1];
            cookies[pod] = "Cookie: " + response.Header("Set-Cookie")!.Split(';')[0];
        }

        return cookies;
    }

    public List<Event> Events(string reason) =>
        [.. rig.Api.PeekAll<Event>(site.Namespace).Where(e => e.Reason == reason)];

    /// <summary>The pod that served a request, or else its status or <c>broken</c>.</summary>
    public async Task<string> SendAsync(string method, string path = "/", params string[] headers)
    {
        try
        {
            var body = method == "POST" ? "order" : null;
            using var response = await site.Plain.SendAsync($"{method} {site.Host}{path}", body, false, headers);
            var text = await response.Content.ReadAsStringAsync(Rig.Token);
            return response.StatusCode == HttpStatusCode.OK ? text.Split(' ')[0] : $"{(int)response.StatusCode}";
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return "broken";
        }
    }

    /// <summary>Sends requests, without waiting for those that hang, until there is an event.</summary>
    public async Task<Event> SendUntilAsync(string reason, Func<Task> send)
    {
        await Eventually.HoldsAsync(
            async () =>
            {
                await send()
                    .WaitAsync(TimeSpan.FromMilliseconds(200))
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return Events(reason).Count > 0;
            },
            $"there is a {reason} event"
        );
        return Assert.Single(Events(reason));
    }
}

using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Health;

/// <summary><c>/statusz</c> (KEP-4827) and <c>/flagz</c> (KEP-4828): text for people, and objects of config.k8s.io for who asks for their kind.</summary>
/// <param name="flags">By their names, without dashes.</param>
/// <param name="paths">What the server answers beside its API.</param>
/// <param name="time">The server is up since this is made.</param>
internal sealed class StatusPages(IReadOnlyDictionary<string, string> flags, IEnumerable<string> paths, TimeProvider time)
{
    public const string StatusPath = "/statusz";
    public const string FlagsPath = "/flagz";

    private const string Component = "apiserver";
    private const string Group = "config.k8s.io";

    private readonly DateTimeOffset _started = time.GetUtcNow();
    private readonly string[] _paths = [.. paths.Select(path => "/" + path.Split('/')[1]).Except(["/.well-known", "/openid"]).Order(StringComparer.Ordinal)];

    /// <exception cref="ApiStatusException">406: neither text nor a known version of the page's kind is accepted.</exception>
    public Task HandleAsync(HttpContext http, string path)
    {
        var kind = path == StatusPath ? "Statusz" : "Flagz";
        var up = TimeSpan.FromSeconds(Math.Max(0, (long)(time.GetUtcNow() - _started).TotalSeconds));
        if (VersionAskedFor(http.Request, kind) is not { } version)
        {
            http.Response.ContentType = "text/plain; charset=utf-8";
            var lines = path == StatusPath ? StatusLines(up) : Flags().Select(flag => $"{flag.Key}={flag.Value}");
            return JsonAnswer.WriteAsync(http, Encoding.UTF8.GetBytes($"\n{Component} {path[1..]}\nWarning: This text is for people and may change.\n\n{string.Join('\n', lines)}\n"));
        }

        if (version == "v1alpha1")
        {
            new Warnings(http).Add($"This version of the {path[1..]} endpoint is deprecated. Please use a newer version.");
        }

        var page = new ApiDocument($"{Group}/{version}", kind) { ["metadata"] = new ApiObject { { "name", Component } } };
        if (path == StatusPath)
        {
            page["startTime"] = _started.UtcDateTime.ToString("s", CultureInfo.InvariantCulture) + "Z";
            page["uptimeSeconds"] = (long)up.TotalSeconds;
            page["goVersion"] = RuntimeInformation.FrameworkDescription;
            page["binaryVersion"] = ProductVersion.Full[1..];
            page["emulationVersion"] = ProductVersion.KubernetesMinor;
            page["paths"] = ApiArray.OfStrings(_paths);
        }
        else
        {
            foreach (var (name, value) in Flags())
            {
                page.Root.GetOrAddObject("flags")[name] = value;
            }
        }

        return JsonAnswer.WriteAsync(http, page.ToUtf8());
    }

    private IEnumerable<KeyValuePair<string, string>> Flags() => flags.OrderBy(flag => flag.Key, StringComparer.Ordinal);

    private IEnumerable<string> StatusLines(TimeSpan up) =>
    [
        "Started: " + _started.UtcDateTime.ToString("ddd MMM d HH:mm:ss 'UTC' yyyy", CultureInfo.InvariantCulture),
        string.Create(CultureInfo.InvariantCulture, $"Up: {(long)up.TotalHours} hr {up.Minutes:00} min {up.Seconds:00} sec"),
        "Go version: " + RuntimeInformation.FrameworkDescription,
        "Binary version: " + ProductVersion.Full[1..],
        "Emulation version: " + ProductVersion.KubernetesMinor,
        "Paths: " + string.Join(' ', _paths),
    ];

    /// <summary>Null for text.</summary>
    private static string? VersionAskedFor(HttpRequest request, string kind)
    {
        if (string.IsNullOrWhiteSpace(request.Headers.Accept))
        {
            return null;
        }

        foreach (var type in request.GetTypedHeaders().Accept.OrderByDescending(type => type.Quality ?? 1))
        {
            switch (type.MediaType.Value, Parameter(type, "g"), Parameter(type, "v"), Parameter(type, "as"))
            {
                case ("text/plain" or "text/*" or "*/*", null, null, null):
                    return null;
                case (JsonAnswer.ContentType or "application/yaml", Group, "v1beta1" or "v1alpha1", var asked) when asked == kind:
                    return Parameter(type, "v");
            }
        }

        throw new ApiStatusException(ApiStatus.NotAcceptable(JsonAnswer.ContentType, "application/yaml", "text/plain"));
    }

    private static string? Parameter(MediaTypeHeaderValue type, string name) => NameValueHeaderValue.Find(type.Parameters, name)?.Value.Value;
}

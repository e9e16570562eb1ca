using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;
using Trireme.Api;
using Trireme.Api.Validation;
using Trireme.ApiServer.Requests;
using Trireme.Component.Http;

namespace Trireme.ApiServer.Connect;

/// <summary>Query of a connect request as the kubelet reads it; only what the subresource knows is passed on.</summary>
internal static class ConnectQuery
{
    private static readonly string[] s_logs = ["follow", "previous", "sinceSeconds", "sinceTime", "timestamps", "tailLines", "limitBytes", "stream"];

    /// <summary>Checks the options of <c>pods/log</c>, so that the answer is the same wherever the pod is.</summary>
    /// <exception cref="ApiStatusException">422: they are out of range, or contradict each other.</exception>
    public static void CheckLogs(IQueryCollection query, string pod)
    {
        var errors = new List<FieldError>();
        AtLeast("tailLines", 0, "must be greater than or equal to 0");
        AtLeast("limitBytes", 1, "must be greater than 0");
        if (query.ContainsKey("sinceSeconds") && query.ContainsKey("sinceTime"))
        {
            errors.Add(FieldError.Forbidden(FieldPath.Of(""), "at most one of `sinceTime` or `sinceSeconds` may be specified"));
        }
        else
        {
            AtLeast("sinceSeconds", 1, "must be greater than 0");
        }

        if (errors.Count > 0)
        {
            throw new ApiStatusException(ApiStatus.Invalid(new("", "PodLogOptions"), pod, errors));
        }

        void AtLeast(string name, long least, string why)
        {
            if (long.TryParse(query[name], CultureInfo.InvariantCulture, out var number) && number < least)
            {
                errors.Add(FieldError.Invalid(FieldPath.Of(name), number, why));
            }
        }
    }

    /// <summary>Options of <c>pods/log</c>, under the same names.</summary>
    public static string Logs(IQueryCollection query) => Build(s_logs.SelectMany(name => query[name].Select(value => (name, value))));

    /// <summary>Options of exec and attach: the kubelet's own names for the streams, commands in order.</summary>
    public static string Streams(IQueryCollection query, bool withCommand)
    {
        IEnumerable<(string, string?)> flags =
        [
            .. Flag(query["stdin"], "input"), .. Flag(query["stdout"], "output"), .. Flag(query["stderr"], "error"), .. Flag(query["tty"], "tty"),
        ];
        return Build(withCommand ? flags.Concat(query["command"].Select(c => ("command", c))) : flags);
    }

    /// <summary>Options of port-forward.</summary>
    public static string Ports(IQueryCollection query) => Build(query["ports"].SelectMany(p => (p ?? "").Split(',')).Where(p => p.Length > 0).Select(p => ("port", (string?)p)));

    private static IEnumerable<(string, string?)> Flag(StringValues value, string name) => value.IsSet() ? [(name, "1")] : [];

    private static string Build(IEnumerable<(string Name, string? Value)> parameters)
    {
        var text = new StringBuilder();
        foreach (var (name, value) in parameters)
        {
            text.Append(text.Length == 0 ? '?' : '&').Append(name).Append('=').Append(Uri.EscapeDataString(value ?? ""));
        }

        return text.ToString();
    }
}

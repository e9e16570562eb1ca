using Microsoft.AspNetCore.Http;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Component.Http;

namespace Trireme.ApiServer.Registry;

/// <summary>The objects that a request's query stands for, as admission is shown them.</summary>
internal static class QueryOptions
{
    /// <summary>Those of some parameters that are there, as texts.</summary>
    public static ApiObject Of(IQueryCollection query, params string[] names)
    {
        var options = new ApiObject();
        Array.ForEach(names, name => options.SetOrRemove(name, query[name]));
        return options;
    }

    /// <summary>PodExecOptions and their like.</summary>
    public static ApiDocument OfConnect(IQueryCollection query, RequestInfo info, string kind)
    {
        var options = new ApiDocument(Of(query, "container")) { ApiVersion = "v1", Kind = kind };
        Array.ForEach(["stdin", "stdout", "stderr", "tty"], flag => options[flag] = query[flag].IsSet() ? ApiScalar.True : null);
        options["command"] = query["command"] is [_, ..] words ? ApiArray.OfStrings(words.OfType<string>()) : null;
        options.Root.SetOrRemove("path", info.SubresourcePath);
        return options;
    }
}

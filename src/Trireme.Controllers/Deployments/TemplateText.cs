using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Deployments;

/// <summary>Searches the variables and command lines of a template. Cached pods lack them.</summary>
internal static class TemplateText
{
    public static bool Mentions(PodSpec? template, string word) =>
        (template?.Containers ?? [])
            .SelectMany(container =>
                (container.Env ?? [])
                    .Select(variable => variable.Value)
                    .Concat(container.Command ?? [])
                    .Concat(container.Args ?? [])
            )
            .Any(text => text?.Contains(word, StringComparison.Ordinal) == true);
}

using System.IO.Enumeration;
using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Import.Selecting;

/// <summary>Applies <c>--exclude</c>.</summary>
internal static class Exclusions
{
    /// <exception cref="ConfigurationException">A pattern matches nothing. A typo must not start what it should exclude.</exception>
    public static void Skip(List<ImportItem> items, IEnumerable<string> patterns)
    {
        foreach (var pattern in patterns)
        {
            var matches = items.FindAll(item => Matches(item, pattern));
            if (matches.Count == 0)
            {
                throw new ConfigurationException(
                    $"--exclude {pattern} matches no object. Use KIND or KIND/NAME, such as deployment/web"
                );
            }

            var namespaces = matches.Where(item => item.Kind == "Namespace").Select(item => item.Name).ToHashSet();
            foreach (var item in matches.Concat(items.Where(item => namespaces.Contains(item.Namespace))))
            {
                item.Skip("excluded");
            }
        }
    }

    private static bool Matches(ImportItem item, string pattern)
    {
        var (parts, resource) = (pattern.Split('/', 2), item.Resource);
        string[] kinds =
        [
            resource.Kind,
            resource.Plural,
            $"{resource.Kind}.{resource.Group}",
            $"{resource.Plural}.{resource.Group}",
        ];
        return kinds.Contains(parts[0], StringComparer.OrdinalIgnoreCase)
            && (parts.Length == 1 || FileSystemName.MatchesSimpleExpression(parts[1], item.Name));
    }
}

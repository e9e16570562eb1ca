using System.Text;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Client.Configuration;

/// <summary>A cluster, user or context, with the file that defines it.</summary>
internal sealed record KubeconfigEntry(ApiObject Fields, InputDocument Document, string Source, string Directory)
{
    /// <summary>Null if the field is absent or empty.</summary>
    public string? Text(string field) =>
        Fields[field] switch
        {
            null or ApiScalar { Text: "" } => null,
            ApiScalar scalar => scalar.Text,
            _ => throw Error(field, "must be a string"),
        };

    public bool Flag(string field) =>
        Text(field) is { } text && (FileFields.BooleanOf(text) ?? throw Error(field, "must be true or false"));

    public string? FilePath(string field) => Text(field) is { } path ? Path.Combine(Directory, path) : null;

    public PemSource? Pem(string field)
    {
        if (Text(field + "-data") is not { } data)
        {
            return FilePath(field) is { } path ? PemSource.FromFile(path) : null;
        }

        var bytes = new byte[data.Length];
        return Base64Text.TryDecode(data, bytes, out var length)
            ? PemSource.FromText(Encoding.UTF8.GetString(bytes, 0, length))
            : throw Error(field + "-data", "is not valid base64");
    }

    /// <summary>A field whose text is sent in an HTTP header.</summary>
    public string? HeaderText(string field) => CheckHeader(field, Text(field));

    /// <summary>The headers for a user's <c>as</c> fields.</summary>
    public IReadOnlyList<KeyValuePair<string, string>> Impersonation()
    {
        var headers = new List<KeyValuePair<string, string>>();
        Add("Impersonate-Uid", HeaderText("as-uid"));
        Add("Impersonate-Group", OnlyItem("as-groups", Fields["as-groups"]));
        if (Fields["as-user-extra"] is { } extra)
        {
            foreach (var (key, values) in extra.AsObject() ?? throw Error("as-user-extra", "must be a mapping"))
            {
                Add("Impersonate-Extra-" + Uri.EscapeDataString(key), OnlyItem("as-user-extra", values));
            }
        }

        var user = HeaderText("as");
        if (user is null && headers.Count > 0)
        {
            throw Error("as", "is required with as-uid, as-groups and as-user-extra");
        }

        Add("Impersonate-User", user);
        return headers.Count == 0 ? Array.Empty<KeyValuePair<string, string>>() : headers;

        void Add(string name, string? value)
        {
            if (value is not null)
            {
                headers.Add(new(name, value));
            }
        }
    }

    public ConfigurationException Error(string field, string problem) =>
        new($"{Source}: line {Document.LineOf(Fields, field)}: {field} {problem}");

    // .NET joins repeated headers with commas, which Kubernetes would read as one name.
    private string? OnlyItem(string field, ApiNode? list) =>
        list switch
        {
            null or ApiArray { Count: 0 } => null,
            ApiArray { Count: > 1 } => throw Error(field, "with more than one value is not supported"),
            _ => CheckHeader(field, list[0]?.AsString() ?? throw Error(field, "must be a list of strings")),
        };

    private string? CheckHeader(string field, string? text) =>
        text?.Trim() switch
        {
            null => null,
            { Length: > 0 } value when !value.Any(char.IsControl) => value,
            _ => throw Error(field, "must be one line of text"),
        };
}

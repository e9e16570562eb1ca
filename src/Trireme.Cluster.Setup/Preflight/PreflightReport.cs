using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Trireme.Api.Documents;

namespace Trireme.Cluster.Preflight;

/// <summary>The result of <c>trireme preflight</c>.</summary>
public sealed record PreflightReport(
    string Name,
    string Role,
    IReadOnlyList<string> MissingPackages,
    IReadOnlyList<PreflightFinding> Findings
)
{
    public bool Passed => !Findings.Any(finding => finding.IsError);

    public string ToJson()
    {
        var findings = Findings.Select(finding => new ApiObject
        {
            { "check", finding.Check },
            { "severity", finding.Severity },
            { "message", finding.Message },
            { "fix", ApiArray.OfStrings(finding.Fix) },
        });
        var report = new ApiObject
        {
            { "name", Name },
            { "role", Role },
            { "passed", Passed },
            { "missingPackages", ApiArray.OfStrings(MissingPackages) },
            { "findings", new ApiArray(findings) },
        };
        using var json = new MemoryStream();
        var options = new JsonWriterOptions { Indented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
        using var writer = new Utf8JsonWriter(json, options);
        report.Write(writer);
        writer.Flush();
        return Encoding.UTF8.GetString(json.ToArray());
    }
}

using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using Trireme.Api;

namespace Trireme.ApiServer.Discovery;

/// <summary>What <c>/version</c> says: the Kubernetes API that is served, with our own version behind the plus sign.</summary>
/// <remarks>Kubernetes tells an emulated version only in <c>emulationMinor</c>. Here all fields do: operators choose what they ask for by <c>minor</c> or <c>gitVersion</c>.</remarks>
public static class ServerVersion
{
    /// <summary>The document of <c>/version</c>.</summary>
    public static byte[] Document(EmulatedVersion version)
    {
        var (major, minor) = version.ToString().Split('.') is [var first, var second] ? (first, second) : ("", "");
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, new JsonWriterOptions { Indented = true, NewLine = "\n", Encoder = System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            json.WriteStartObject();
            json.WriteString("major"u8, major);
            json.WriteString("minor"u8, minor);
            json.WriteString("emulationMajor"u8, major);
            json.WriteString("emulationMinor"u8, minor);
            json.WriteString("minCompatibilityMajor"u8, major);
            json.WriteString("minCompatibilityMinor"u8, version.MinCompatibilityMinor.ToString(CultureInfo.InvariantCulture));
            json.WriteString("gitVersion"u8, version.Full);
            json.WriteString("gitCommit"u8, ""u8);
            json.WriteString("gitTreeState"u8, "clean"u8);
            json.WriteString("buildDate"u8, "1970-01-01T00:00:00Z"u8);
            json.WriteString("goVersion"u8, RuntimeInformation.FrameworkDescription);
            json.WriteString("compiler"u8, "dotnet"u8);
            json.WriteString("platform"u8, "linux/" + (RuntimeInformation.ProcessArchitecture == Architecture.X64 ? "amd64" : RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant()));
            json.WriteEndObject();
        }

        return buffer.ToArray();
    }
}

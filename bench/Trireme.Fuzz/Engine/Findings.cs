using System.Security.Cryptography;
using System.Text;

namespace Trireme.Fuzz.Engine;

/// <summary>For each cause the shortest input (<c>.input</c>), and what it did (<c>.txt</c>).</summary>
internal sealed class Findings(string folder, string target)
{
    private readonly string _folder = Directory.CreateDirectory(Path.Combine(folder, "findings", target)).FullName;

    public int Count => Inputs.Length;

    private string[] Inputs => Directory.GetFiles(_folder, "*.input");

    public static string NameOf(ReadOnlySpan<byte> bytes) => Convert.ToHexStringLower(SHA256.HashData(bytes), 0, 8);

    public void Add(string cause, ReadOnlySpan<byte> input, string report)
    {
        var file = new FileInfo(Path.Combine(_folder, NameOf(Encoding.UTF8.GetBytes(cause)) + ".input"));
        if (!file.Exists || file.Length > input.Length)
        {
            File.WriteAllBytes(file.FullName, input);
            File.WriteAllBytes(Path.ChangeExtension(file.FullName, "txt"), Encoding.UTF8.GetBytes(report + "\n"));
        }
    }

    /// <summary>Tries those of earlier runs again: what is mended is not added anew.</summary>
    public void Retry(Action<byte[]> attempt)
    {
        foreach (var file in Inputs)
        {
            var input = File.ReadAllBytes(file);
            File.Delete(file);
            File.Delete(Path.ChangeExtension(file, "txt"));
            attempt(input);
        }
    }
}

using System.Text;

namespace Trireme.Fuzz.Engine;

/// <summary>
/// A file of <c>Seeds/</c>: one seed a line, then a line <c>== words</c> and the dictionary, its words parted by blanks. <c>«0A»</c> stands for bytes in hexadecimal, <c>¶</c> for a line break.
/// The words of <c>any.txt</c> are every target's.
/// </summary>
internal sealed record SeedFile(byte[][] Seeds, byte[][] Words)
{
    public static SeedFile Read(string target)
    {
        var (own, shared) = (Parts(target), Parts("any"));
        return new([.. Split(own[0], '\n')], [.. Split(own[1], ' ', '\n'), .. Split(shared[1], ' ', '\n')]);
    }

    private static string[] Parts(string name) => File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "Seeds", name + ".txt")).Split("== words\n");

    private static IEnumerable<byte[]> Split(string text, params char[] separators) => text.Split(separators, StringSplitOptions.RemoveEmptyEntries)
        .Select(entry => entry.Replace('¶', '\n').Split('«', '»').SelectMany((part, index) => index % 2 == 0 ? Encoding.UTF8.GetBytes(part) : Convert.FromHexString(part)).ToArray());
}

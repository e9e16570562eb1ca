using System.Text;

namespace Trireme.Bench.Backup;

/// <summary>Writes the same files in every run: text with common and rare words, and data that does not compress.</summary>
internal sealed class SampleFiles
{
    private const int PageLength = 8192;

    private readonly Random _random = new(1);
    private readonly byte[][] _words;

    public SampleFiles() =>
        _words = [
            .. Enumerable
                .Range(0, 20_000)
                .Select(_ =>
                    Encoding.ASCII.GetBytes(
                        _random.GetString("eeettaaooiinnsshrdlcumwfgypbvk", _random.Next(2, 11)) + " "
                    )
                ),
        ];

    /// <summary>Like a database: pages of text, of which each eighth holds compressed values.</summary>
    public void WriteLargeFile(string path, long length)
    {
        using var file = File.Create(path, 1 << 20);
        var page = new byte[PageLength];
        for (var number = 0L; number < length / PageLength; number++)
        {
            FillPage(page, number);
            file.Write(page);
        }
    }

    /// <summary>Half is text files of up to 64 KiB, and half is random files of 1 to 8 MiB.</summary>
    public void WriteOtherFiles(string directory, long length)
    {
        for (var (number, written) = (0, 0L); written < length; number++)
        {
            var isText = written < length / 2;
            var content = new byte[isText ? _random.Next(64 << 10) : _random.Next(1 << 20, 8 << 20)];
            Fill(content, isText);
            var folder = Directory.CreateDirectory(Path.Combine(directory, $"{number / 100}"));
            File.WriteAllBytes(Path.Combine(folder.FullName, $"{number}"), content);
            written += content.Length;
        }
    }

    /// <summary>Rewrites 1 % of the large file's pages.</summary>
    public void ChangePages(string path, bool isScattered)
    {
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write);
        var (pages, page) = (RandomAccess.GetLength(file) / PageLength, new byte[PageLength]);
        var first = _random.NextInt64(pages - (pages / 100));
        for (var i = 0; i < pages / 100; i++)
        {
            var number = isScattered ? _random.NextInt64(pages) : first + i;
            FillPage(page, number);
            RandomAccess.Write(file, page, number * PageLength);
        }
    }

    private void FillPage(byte[] page, long number) => Fill(page, isText: number % 8 != 0);

    private void Fill(Span<byte> content, bool isText)
    {
        if (!isText)
        {
            _random.NextBytes(content);
            return;
        }

        while (content.Length > 0)
        {
            // Zipf's law: a word's frequency is inverse to its rank.
            var word = _words[(int)Math.Pow(_words.Length, _random.NextDouble()) - 1];
            var count = Math.Min(word.Length, content.Length);
            word.AsSpan(0, count).CopyTo(content);
            content = content[count..];
        }
    }
}

namespace Trireme.Primitives;

/// <summary>A hash of the names, sizes and modification times of files, for a <see cref="ChangeGate"/>.</summary>
public readonly record struct FileStamp(int Hash)
{
    /// <summary>A directory stands for the files directly in it. Null if one cannot be listed.</summary>
    public static FileStamp? Of(params IEnumerable<string> paths)
    {
        try
        {
            var hash = default(HashCode);
            foreach (var path in paths.SelectMany(p => Directory.Exists(p) ? Directory.GetFiles(p) : [p]))
            {
                if (new FileInfo(path) is { Exists: true } file)
                {
                    hash.Add(HashCode.Combine(path, file.Length, file.LastWriteTimeUtc));
                }
            }

            return new FileStamp(hash.ToHashCode());
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}

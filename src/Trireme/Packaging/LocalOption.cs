using System.CommandLine;

namespace Trireme.Packaging;

/// <summary>A flag whose default is read off the machine or the environment. Man pages leave it out: it would be that of whoever made them.</summary>
internal sealed class LocalOption<T>(string name) : Option<T>(name), ILocalOption;

/// <summary>A <see cref="LocalOption{T}"/> of any type.</summary>
internal interface ILocalOption;
